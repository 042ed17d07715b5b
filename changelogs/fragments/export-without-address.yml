---
breaking_changes:
  - >-
    deliver - an export is refused, and its keys stay on the station, if a person's certificate has none of the
    addresses that its item requests, because mail programs would not use it. Correct the CA's profile and obtain a
    new certificate, or add the entry that the error prints to ``keyops_audit_accepted``.
  - >-
    deliver, key_export - a PKCS#12 export is refused, and its keys stay on the station, if one of them has no certificate,
    because most programs cannot import such a key. Name the key's ``certificate``, export it with ``format: pkcs8``, or add
    the entry that the error prints to ``keyops_audit_accepted``.
