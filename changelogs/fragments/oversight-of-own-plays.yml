---
minor_changes:
  - >-
    For a key of your own play, ``status``, ``audit`` and the warnings of ``apply``, ``rotate`` and ``archive`` print the command that runs that play.
    After the upgrade, run the play once, so that the vault knows it. The audit reports no KL006, KL013, KL014 or KL024 for such a key if it is healthy.
  - >-
    After a reinstall, the run that generates new signing keys and ``status`` name the former keys' certificates that are still valid, with the command
    that revokes them.
bugfixes:
  - >-
    If ``keyops_trusted_roots`` names a CA that the inventory does not declare, ``apply`` and ``provision`` report that with a remedy before they generate
    a key that has ``ca_file`` or ``crl_file``.
