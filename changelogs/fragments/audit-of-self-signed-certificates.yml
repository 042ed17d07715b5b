---
bugfixes:
  - >-
    key_archive - a certificate for the wrong kind of encryption, such as one that allows only ``encipherOnly``, no longer raises the alarm that an archived
    key signs. The key is still refused with ``UsageConflictRefused``.
security_fixes:
  - >-
    audit - an archived key that has certified itself as a root CA, with a key usage that allows signing, is now frozen. Before, the audit only raised an
    alarm.
