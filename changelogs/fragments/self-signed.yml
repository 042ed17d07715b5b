---
minor_changes:
  - keyops_issuer - the new issuer ``self_signed`` has a signing key in a file or on a token sign its own certificate. For a CA's key, that is a root.
