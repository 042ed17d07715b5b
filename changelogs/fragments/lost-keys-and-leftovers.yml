---
breaking_changes:
  - >-
    apply, provision, archive - an archived key in encrypted PKCS#1 or SEC1 (``Proc-Type: 4,ENCRYPTED``) is the problem ``recovery-changes-ciphers``,
    because recovery would write PKCS#8, which its application may not read. Set ``profile: legacy`` in its item, and it returns as it was.
bugfixes:
  - >-
    recover, key_recovery - a key in PKCS#1 or SEC1 returns in that form also in PEM, and a converted file returns in its new form. The next run of ``apply``
    notes the form of the keys that are already archived.
