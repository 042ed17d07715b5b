---
bugfixes:
  - >-
    If ``apply``, ``recover`` or ``restore_host`` was killed after it had recovered a key, no later run reloaded the key's services. The host now records
    the pending reload before it writes the key.
