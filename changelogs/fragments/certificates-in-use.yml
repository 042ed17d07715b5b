---
bugfixes:
  - people, rotate - the CRLs that delivered certificates need are renewed, also those of a root and of a former issuer that is still declared.
    The CRL of a CA that served only people expired.
  - status, audit - they report the CAs and CRLs of people's certificates, and of those delivered through ``keyops_exports``.
  - provision, rotate - ``ca_file`` and ``crl_file`` keep a CA's former key while a delivered certificate needs it, and ``crl_file`` covers the
    issuers in ``keyops_people_keys``.
  - people - a person gets new keys if the chain in their file leads to a stolen root, even if a new root has certified the same intermediate.
