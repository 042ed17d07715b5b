---
security_fixes:
  - >-
    key_import, import_keys - in a large import, a key with a vouched certificate could be archived although it had
    issued a certificate in another listed file. If you have imported with ``keyops_vouched_certificates``, import
    again. Such a key gets the state ``alarm``.
