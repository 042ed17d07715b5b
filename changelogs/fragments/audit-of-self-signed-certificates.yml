---
minor_changes:
  - >-
    audit, fleet_audit - The audit ignores the certificates in ``keyops_vouched_certificates`` (the option ``vouched_certificates``) as evidence of usage,
    and lists them with the new finding KL065 (low).
bugfixes:
  - >-
    key_archive - A certificate for the wrong kind of encryption, such as one that allows only ``encipherOnly``, no longer raises the alarm that an archived
    key signs. The key is still refused with ``UsageConflictRefused``.
security_fixes:
  - >-
    audit - An archived key that has certified itself as a root CA, with a key usage that allows signing, is now frozen. Before, the audit only raised an
    alarm.
