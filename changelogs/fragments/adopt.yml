---
minor_changes:
  - >-
    audit - an ordinary TLS key, whose certificate is for serverAuth or clientAuth only and also allows keyEncipherment or
    keyAgreement, has the usage ``authentication`` and is no longer reported as KL007 or KL008. The policy rule
    ``certificate_tls_key_exchange`` can forbid such certificates.
  - private_key_info - ``results[].evidence.certified_usages`` lists the usages that a key's certificates show.
