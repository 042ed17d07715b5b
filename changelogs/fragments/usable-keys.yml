---
breaking_changes:
  - >-
    A rotation is refused if SSH or TLS 1.3 could not use the new key, so a working key is no longer lost. A due certificate is renewed with the
    present key, and a banned key is replaced all the same. Correct what the message names; "Key files" in the manual lists the cases.
  - >-
    A new PEM key whose name ends like a keystore's, such as ``.jks`` or ``.p12``, is refused, because Java cannot open it. Give the same path as
    ``certificate`` to get a keystore, or choose another name. Existing files are not affected.
  - >-
    A run fails at its end if a token keeps an outdated certificate (``outdated-certificate-on-token``), or if a new RSA authentication key on a token
    cannot do TLS 1.3 (``tls-key-without-pss``), so neither goes unnoticed. Delete that certificate or set ``algorithm: ec-p256``, or accept the problem.
  - >-
    A replaced Ed25519 SSH key is kept, as an RSA one is, because age may have encrypted data to it. Set ``old_keys: expendable`` to have it removed.
bugfixes:
  - A rotation writes the successor of an OpenSSH key in OpenSSH's format, and updates its ``.pub`` file. OpenSSH could not load a new Ed25519 key.
  - A key whose successor cannot get its ACL or SELinux label still has its certificate renewed, and is replaced if it is banned.
  - A ``crl_file`` begins with the CRL of the item's own issuer, because etcd and Node read only the first. An existing file may be reordered once.
  - A key that cannot be replaced, for example because its file has other hard links, still has its due certificate renewed. The run fails at its end.
