---
breaking_changes:
  - >-
    If a host has archived other keys, and a task's vault has none of them, the run fails at its end, because that is usually the wrong vault. For a host that
    uses two vaults on purpose, add ``host-has-another-vault`` to ``keyops_audit_accepted``.
