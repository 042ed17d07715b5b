---
minor_changes:
  - issuer_revocation - new module that revokes certificates at an issuer of any kind.
  - keyops_issuer - an error names the kind or option that is unknown or missing.
