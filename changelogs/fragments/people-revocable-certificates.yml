---
breaking_changes:
  - >-
    people - nobody gets a first file with a certificate that names neither a CRL nor an OCSP responder, because mail
    programs could not learn of its revocation. People who already have keys still get new ones, but that run fails at
    its end. For the issuer ``authority``, set ``crl_url`` and publish the CRL there, or state ``crl_url: false``. For
    another issuer, correct the CA's profile, or add the entry that the run prints to ``keyops_audit_accepted``. To
    replace earlier certificates, run with ``keyops_rotate_before``.
