---
breaking_changes:
  - >-
    A new key that only ``accept_declared_usage`` confirms is not archived while a file that may show that it signs cannot be read: a possible certificate in
    the directory of another declared key, or an SSH file that even root cannot read. That was a warning, and could let a signing key into the vault. Repair
    or move the file, or add the printed entry ``vouched-key-with-unread-evidence`` to ``keyops_audit_accepted``. Archived keys are not affected.
