---
security_fixes:
  - >-
    key_import, import_keys - one wrong password in the list could let a signing key into the vault, because its
    signing certificate was in the file that did not open. To find out whether that has happened, correct the rows
    that an earlier report shows as ``failed``, and import again. Such a key gets the state ``alarm``.
breaking_changes:
  - >-
    key_import, import_keys - nothing is archived until every listed file opens, so that no evidence of a signing key
    is missed. Correct the list. For a file whose password is lost, add the entry that the error prints to
    ``keyops_audit_accepted``. The report then gives it the state ``accepted``, and it does not fail the run.
