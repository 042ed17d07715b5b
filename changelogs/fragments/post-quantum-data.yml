---
minor_changes:
  - data_recovery - decrypt CMS and S/MIME for ML-KEM recipients (RFC 9629), accept AES key wrap with padding, and verify
    ML-DSA signatures with ``unwrap_signatures``.
  - key_export, key_import - export and import ML-KEM keys in PKCS#12 files. The export warns if only RSA or ECDH protects
    such a file's password.
bugfixes:
  - data_recovery - a CBC message for an ECDH recipient always fails if its content key does not unwrap. About one in 256
    such CMS files was reported as decrypted, with random content.
