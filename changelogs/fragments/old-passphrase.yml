---
minor_changes:
  - >-
    keyops_keys - the option ``old_passphrase`` changes, adds or removes the passphrase of a key file. The roles ``apply``, ``provision`` and ``rotate``
    re-encrypt the file, its successor and its old keys with the item's ``passphrase``, and reload no service for that. If a key file is not encrypted
    although its item has a passphrase, the error advises ``old_passphrase``.
