---
minor_changes:
  - >-
    rotate - renews the CRL of a file or token CA when it is due, even if no key is, and warns months before the CA's own certificate expires.
    Publishing the CRL remains up to you.
  - >-
    provision, rotate - check a CA's key, certificate and records, the issuer's task files, the ACME account key and the policy's validity limit
    before a key is generated or a certificate ordered.
  - >-
    signed_certificates - an issuance no longer reads all revocations of the CA. Existing records are indexed once, in the file ``revoked.index``.
  - >-
    revoked_certificates - the new option ``create_crl`` can leave an unused CA unchanged, and the new option ``days`` enables a warning about
    the expiry of the CA's own certificate.
