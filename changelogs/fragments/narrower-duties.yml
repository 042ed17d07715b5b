---
security_fixes:
  - >-
    vault role - the auditor can no longer ban a key or write a person's state, and only the migrator can record a host as compromised, retired or
    rebuilt. Run the playbook ``vault`` to apply this; older policies keep working. ``retire_host``, and ``compromise`` for a host, then fail
    without their documented duty ``migrator``.
  - >-
    vault - where the log is signed, an event ``migrate`` without a known signature still closes the vault, but errors report that it is not signed,
    and omit its address.
