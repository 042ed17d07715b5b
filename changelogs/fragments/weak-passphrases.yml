---
breaking_changes:
  - >-
    keyops-agent - ``enrol`` and ``passphrase`` refuse a very weak new passphrase, which a thief of the files could guess. It used to be kept if it was
    repeated, as piped input always does. Existing passphrases still work. If yours got the warning, change it with ``keyops-agent passphrase``.
