---
minor_changes:
  - key_rotation, rotate - a TLS key keeps its traditional format (PKCS#1 or SEC1). Other keys become PKCS#8, with a warning.
  - key_rotation, rotate - DH parameters in a key file or certificate file are kept.
bugfixes:
  - >-
    key_rotation, rotate - if the CA returns only the new certificate, the old chain is kept where it verifies that certificate. Otherwise a warning
    reports the missing chain.
  - >-
    key_rotation, rotate - if the path of a certificate or CSR is a symbolic link, its target is replaced and the link is kept. A link that another
    user could redirect is refused.
  - >-
    key_rotation, rotate - a key or certificate with other hard links is refused before the switch, because those would keep the old content. Replace
    them with symbolic links.
  - >-
    key_rotation, rotate - a key or keystore that every user can read is refused before the switch, instead of losing that access without notice. Set
    ``mode``, and ``group`` if a service needs it. The same applies if a user other than root cannot keep the key's owner or group.
  - key_rotation, rotate - the new certificate and CSR of a key on a token inherit the mode, owner, group and extended attributes of the old ones.
