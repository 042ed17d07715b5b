---
breaking_changes:
  - >-
    archive, apply - if an item would not bring a key's file back, the key is archived and the run fails at its end, while the file still exists. That is
    a matched keystore without ``format``, a file with its certificate whose item does not declare that, a keystore with legacy ciphers, an ``alias`` that
    differs from the keystore's, and unencrypted DER whose item has a ``passphrase``. Set the option that the message names.
  - >-
    recover, key_recovery - an age identity is refused for a destination with a ``passphrase``, because age cannot read the result. Leave out the
    passphrase, or set ``format: der`` for encrypted PKCS#8.
minor_changes:
  - >-
    keyops_keys, key_archive, key_recovery - the option ``profile`` chooses the ciphers of a recovered keystore, as for an export.
  - >-
    archive - a warning names the content of a key's file that recovery will not restore, such as DH parameters.
bugfixes:
  - >-
    recover, restore_host - a key in DER returns in DER, as PKCS#1 or SEC1 if it was that, and a keystore returns with its alias. Run ``archive`` once, so
    that the vault has these facts for the keys that are already archived.
