---
minor_changes:
  - >-
    provision, rotate, recover - for a TLS key without ``verify``, the summary says that its service was "reloaded, not checked" or "restarted, not checked".
    A service such as nginx can accept a reload and keep its old certificate. Add ``verify`` to the key's item to detect that.
  - >-
    status - "Without verify" counts the TLS keys that have ``reload`` or ``restart`` but no ``verify``. The JSON output lists them in
    ``certificates.unchecked``. Adding ``verify`` checks nothing until the next renewal, so the status prints the option with which ``rotate`` replaces and
    checks those keys now.
