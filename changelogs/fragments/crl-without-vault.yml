---
security_fixes:
  - >-
    revoked_certificates, signed_certificates, issuer_revocation - a CA signs no first CRL if there is no vault at ``vault.path``, even with
    ``create: true`` (``crl-without-vault``). If its records were lost too, that CRL made revoked certificates valid again, with only a warning. To find
    out, run ``rotate`` with the right path. It fails if the records lack a revocation that the vault notes.
breaking_changes:
  - >-
    CAs - these warnings now fail the run at its end, because the CRL may be missing or incomplete. Certificates are still issued. A CA withholds its CRL
    since its records lack a revocation (``forgotten-revocation``), it renews its CRL without the vault (``crl-without-vault``), or it starts new records
    while the vault cannot be read (``uncompared-ca-records``). Follow the printed remedy. In a test, run the playbook ``vault`` before a CA's module.
