---
minor_changes:
  - >-
    keyops_keys - an item with ``match`` accepts the option ``format``, with the values ``der``, ``combined``, ``pkcs12`` (with ``alias``) and ``age``.
    Recovery writes that format, also for keys that earlier releases archived. The module ``key_recovery`` accepts the same values. If a matching file would
    be recovered in another format or with another alias, ``archive`` warns and prints the option to set.
bugfixes:
  - >-
    restore_host - the playbook left out a PKCS#12 keystore that ``match`` had archived, and succeeded. It now restores the keystore if the item has ``format:
    pkcs12``. Without that option, ``archive`` warns.
  - >-
    keyops_keys - if the ``certificate`` of a keystore's item is the keystore's own path, the key is now recovered as a keystore. If the keystore is missing,
    the key is reported as lost, and the audit fails with KL031. If you have removed the keystore on purpose, remove its item from ``keyops_keys``.
  - >-
    retire_host, private_key - if the run refuses to remove a PKCS#12 keystore with a decryption key, the error now gives a remedy that works.
