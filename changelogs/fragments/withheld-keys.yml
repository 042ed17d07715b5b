---
security_fixes:
  - >-
    ``recover`` and ``restore_host`` wrote a key that had no item in the inventory without its passphrase, and passed. The same happened if the item had
    lost its ``passphrase``. To find such a key, check each recovered file with ``openssl pkey -in FILE -passin pass:wrong -noout``, which succeeds only
    for an unencrypted key. To encrypt it again, set ``old_passphrase: ''`` in its item.
breaking_changes:
  - >-
    ``recover`` and ``restore_host`` withhold a key that has no item, so that no key loses its passphrase or its owner. Run the printed command of your
    own play, declare the key, or give its destination in ``keyops_recover_keys`` or ``keyops_recover_into``. A path in ``keyops_request_keys`` is not
    enough. The option ``unlisted_destinations`` of ``lost_key_info`` is removed, because this rule includes its check; delete it from your tasks.
  - >-
    A key that was encrypted is withheld from a recovery while its item has no ``passphrase``. To get it unencrypted, write ``passphrase: ''`` in the item.
    An empty passphrase from a variable or a lookup is still refused.
  - >-
    ``restore_host`` fails while a lost key of the host has neither an item nor a known play, so that a passing run means a complete host. Declare that
    key, with ``state: absent`` if you do not need it.
minor_changes:
  - >-
    ``request`` and ``restore_host`` also request the lost keys that your own play passes to ``apply``, and print the command that runs that play.
    For a key on a token, ``restore_host`` fails with that command until the play has found or recovered the key.
  - >-
    ``request`` checks that the host has pycryptodomex before any agent is asked.
bugfixes:
  - >-
    ``restore_host`` leaves a recovery request alone that has another purpose, such as one for a rotated key.
