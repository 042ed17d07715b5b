---
minor_changes:
  - rotate - with ``reuse_key`` and no issuer, a certificate that is saved as ``NAME.pem.next`` is validated and installed.
