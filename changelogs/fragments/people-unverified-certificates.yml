---
security_fixes:
  - >-
    people - if a run knew no CA, anyone who could write to the vault could add a certificate to the address book, or
    a CA to the chain in a person's file. Earlier logs have the word ``unverified`` in a warning if certificates were
    added in this way.
breaking_changes:
  - >-
    people - a certificate from the vault for which no receipt, issuer or trusted root vouches is left out of the
    address book and of the chains in files, even if the run knows no CA. If a run warns of that, list the CA's root
    in ``keyops_trusted_roots``.
