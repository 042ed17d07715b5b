---
security_fixes:
  - >-
    revoked_certificates, issuer_revocation - after a CA had lost its records, its next CRL lacked the revocations that these modules had made, even
    with ``vault``. The CA now signs no CRL that lacks one. To find out whether it has happened, run ``rotate``, which names each missing revocation
    whose certificate the vault has. For certificates of other devices, compare the CRL with one that you have published earlier.
