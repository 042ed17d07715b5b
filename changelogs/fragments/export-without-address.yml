---
breaking_changes:
  - >-
    deliver - an export is refused, and its keys stay on the station, if a person's certificate has none of the
    addresses that its item requests, because mail programs would not use it. Correct the CA's profile and obtain a
    new certificate, or add the entry that the error prints to ``keyops_audit_accepted``.
