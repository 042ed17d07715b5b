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
    audit, recover - if the ``certificate`` of a keystore's item is the keystore's own path, the audit passed although the keystore was missing, and the key
    could not be recovered as a keystore. The audit now reports the lost key as KL031 and fails, and recovery writes a keystore. If you have removed the
    keystore on purpose, give its item ``state: absent``, and run ``provision``.
  - >-
    retire_host, private_key - if the run refuses to remove a PKCS#12 keystore with a decryption key, the error now gives a remedy that works.
