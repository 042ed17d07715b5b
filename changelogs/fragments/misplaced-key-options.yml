---
minor_changes:
  - >-
    keyops_keys - a warning names an option on the wrong side of ``request``, such as ``request.passphrase``, which does not
    encrypt the key, or ``subject`` without ``request``, which creates no CSR.
