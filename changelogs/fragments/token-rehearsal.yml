---
minor_changes:
  - >-
    hsm_info - the new option ``rehearse`` takes test keys through generation, a CSR, rotation, archiving and recovery
    on your own device, and reports what works and with which options. It never runs in check mode or an audit.
bugfixes:
  - >-
    rotate - in an NSS database, a rotation destroyed the successor and, for an RSA decryption key, the old key too,
    because NSS stores a key and its copy as one object. Such a key is now refused before anything is generated, and
    only its certificate is renewed.
