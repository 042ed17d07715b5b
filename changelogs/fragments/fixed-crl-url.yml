---
breaking_changes:
  - >-
    A CA's key is not replaced while its issuer's ``crl_url`` lacks ``{key_id}``, because clients would fetch one key's CRL for the other key's certificates.
    Add ``{key_id}`` to the URL. The CA's certificate is still renewed, and a banned or revoked key is still replaced.
