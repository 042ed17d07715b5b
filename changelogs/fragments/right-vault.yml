---
minor_changes:
  - >-
    vault option - ``create`` (default true) decides whether a missing SQLite vault is created. Set it to false once the vault exists.
    The creation of a vault is announced with a warning.
  - >-
    vault_merge - ``accept_new_vault`` (``keyops_accept_new_vault`` in the playbook ``merge``) accepts a vault for hosts whose keys were archived elsewhere.
breaking_changes:
  - >-
    A task that would change a host fails with ``WrongVault`` if the host has receipts and the vault is missing or has none of their events.
    Correct ``keyops_vault``. If the vault was restored from a backup or replaces a lost one, run the playbook ``merge`` with
    ``keyops_accept_rollback`` or ``keyops_accept_new_vault``, and then ``archive``.
