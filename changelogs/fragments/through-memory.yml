---
minor_changes:
  - keyops_keys, private_key, recovery_request - with ``through_memory``, a decryption key is archived and recovered on a token that can import keys
    but not wrap them. For such keys, private_key has the new option ``key_owner``, and key_recovery has ``recovery_groups``.
bugfixes:
  - provision - a decryption key that is to be archived is no longer generated on a token that cannot wrap it.
