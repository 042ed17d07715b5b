---
minor_changes:
  - csr, key_certificate - ``path_length`` and ``name_constraints`` limit a CA, also in an item with the purpose ``ca``.
  - signed_certificates - ``purpose`` and ``names`` supply what the CSR of another device lacks.
  - provision, rotate - warn of a certificate that can expire between two daily runs, and of a new server certificate
    that Apple's systems or browsers reject.
  - vault_certificates - if the role refuses the type of a key, the error has the command that corrects the role.
bugfixes:
  - provision, rotate - for ACME, an IP address in ``names`` no longer becomes the common name, which Let's Encrypt
    refuses. Existing certificates are kept.
