---
breaking_changes:
  - >-
    If a host has archived other keys, and a task's vault has none of them, no decryption key is generated or archived there, and the run fails, because
    that is usually the wrong vault. For a host that uses two vaults on purpose, add ``host-has-another-vault`` to ``keyops_audit_accepted``, with the vault's
    path or address as ``place``.
