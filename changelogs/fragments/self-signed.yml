---
minor_changes:
  - keyops_issuer - the new issuer ``self_signed`` has a signing key in a file or on a token sign its own certificate. For a CA's key, that is a root.
  - provision, rotate - warn of a self-signed placeholder that stays in service although a CA is configured, and replace it if the key has a ``purpose``.
  - provision - a missing key with the purpose ``ca`` is reported as lost, and is not generated again.
