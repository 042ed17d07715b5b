---
breaking_changes:
  - >-
    rotate - the run fails at its end if a CA has a ``crl_url`` and no records, although the vault shows that it has signed a CRL
    (``missing-ca-records``). The published CRL expired after a mere warning. Restore the records, or keep them in a persistent directory.
    A run in which such a CA, with or without ``crl_url``, starts new records to issue or revoke fails too (``restarted-ca-records``).
