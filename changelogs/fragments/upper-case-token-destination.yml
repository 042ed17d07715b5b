---
bugfixes:
  - recovery_request - a key can be recovered into a token whose URI begins with ``PKCS11:`` in upper case.
