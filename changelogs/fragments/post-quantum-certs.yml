---
minor_changes:
  - >-
    ML-DSA keys get CSRs and certificates, and can be the key of a file CA or sign a statement of ``possession``.
  - >-
    The issuer ``authority`` certifies ML-KEM, X25519 and X448 keys, which cannot sign a CSR, after they have answered a
    challenge from the controller. ``csr`` writes an unsigned CSR for them, which ``signed_certificates`` accepts only
    with its new option ``possession_verified``.
  - >-
    An issuer that cannot certify a key's algorithm fails before the key is generated, also in check mode.
