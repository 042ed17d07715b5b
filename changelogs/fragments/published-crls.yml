---
minor_changes:
  - keyops_issuer - the option ``crl_directory`` of ``authority`` names a directory on a host or on the controller, to which
    ``apply``, ``provision``, ``rotate``, ``people``, ``compromise`` and ``retire_host`` write the CA's CRLs under the names
    of ``crl_url``. It replaces your own task that copies ``crl.der``.
