---
bugfixes:
  - >-
    signed_certificates and the issuer ``authority`` - the chain of a new certificate now includes an intermediate CA that has the same subject as its own
    issuer. Before, that intermediate was mistaken for a root and left out, so the run succeeded but clients could not verify the certificate. A certificate
    that was issued without its chain gets one at its next renewal.
