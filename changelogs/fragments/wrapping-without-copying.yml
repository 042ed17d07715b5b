---
minor_changes:
  - >-
    Keys are archived from, and recovered into, a token that wraps keys but cannot copy them. As on other tokens that
    wrap, a new decryption key there is extractable unless it has ``archive: never``.
  - >-
    A new RSA key on a TPM causes a warning if it cannot make the RSA-PSS signatures that TLS 1.3 needs.
