---
security_fixes:
  - >-
    The unencrypted ephemeral key of an expired recovery request stayed on its host until the next request, and could decrypt the approvals in the vault.
    ``apply``, ``provision`` and ``archive`` now remove it from each host that has keys to archive. To find such keys, look for old files in ``requests`` in the
    host's state directory (``/var/lib/keyops`` for root) before the first run, and in its backups. If a quorum had approved, rotate the requested keys.
