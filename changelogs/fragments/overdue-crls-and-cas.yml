---
breaking_changes:
  - >-
    A run now fails at its end once a CRL or a CA's certificate is overdue, so that the failure hook runs before peers are rejected. It used to warn until
    the expiry. This applies to an offline root, a CA's former key, an issuing CA, the CRLs that delivered certificates need, and each CRL in a
    ``crl_file``. Bring an offline root online when a run warns that it is due, and keep the files in ``keyops_crls`` current.
  - >-
    A run now fails at its end while verifiers may accept a certificate that they should reject. This applies to a ``ca_file`` with a banned root (also in
    ``compromise``) or with a removed root that has a listed one's name, to a CRL that lacks a revocation or cannot be published at its URL, to unreadable
    files of a CA's former keys, and to an intermediate CA's earlier certificate that lacks a new limit. Follow the printed remedy, or add the printed entry
    to ``keyops_audit_accepted``.
