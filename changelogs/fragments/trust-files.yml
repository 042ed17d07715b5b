---
minor_changes:
  - >-
    The options ``ca_file`` and ``crl_file`` of a key maintain files with the roots in ``keyops_trusted_roots`` and with the CRLs of all CAs under
    them. ``provision``, ``rotate`` and ``compromise`` update them and notify the key's services. ``keyops_crls`` lists the CRLs of other issuers.
