---
bugfixes:
  - audit - a missing key (KL055) is only ``medium`` if another audited host declares and has it, as in a failover cluster.
  - audit - the finding for a CA's missing key (KL055) names the option ``offline``.
  - audit - failed for a CRL that had been renewed without the vault. It now reads the CRL in the default ``records`` of a CA on the controller.
    An expiry that only the vault shows (KL053) is ``medium``.
  - playbooks - if ``keyops_expected_heads`` cannot be evaluated, a controller that remembers heads from an earlier run warns and continues.
  - rotate - ``keyops_rotation is changed`` and ``keyops_rotation.instructions`` cover all passes of a run. An idle pass overwrote them.
  - rotate - only warns of an absent card or token whose keys have no services and nothing to renew.
