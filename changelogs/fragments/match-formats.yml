---
minor_changes:
  - >-
    An item of ``keyops_keys`` with ``match`` accepts ``format``: ``der``, ``combined``, ``pkcs12`` (with ``alias``) and ``age``. Recovery writes that
    format, also for keys that earlier releases archived. The module ``key_recovery`` accepts the same values.
  - >-
    ``archive`` warns if a file that ``match`` selects would be recovered in another format or with another alias, and prints the option to set.
bugfixes:
  - >-
    ``restore_host`` left out a PKCS#12 keystore that ``match`` had archived, and succeeded. It now restores the keystore if the item has
    ``format: pkcs12``. Without that option, ``archive`` warns.
  - >-
    A listed keystore whose ``certificate`` is its own path is now recovered as a keystore, and is reported as lost if it is missing.
    The audit then fails with KL031, as for any other listed key. If the keystore was removed on purpose, remove its item from ``keyops_keys``.
  - >-
    ``retire_host`` and ``private_key`` print a remedy that works when they refuse to remove a PKCS#12 keystore with a decryption key.
