---
minor_changes:
  - "rotate, key_rotation - ``old_keys: keep`` in an item keeps its replaced keys on the host, such as an Ed25519 SSH key that age uses."
bugfixes:
  - "rotate, compromise - a replaced RSA key for SSH is kept, because age may use it. Remove a stolen one yourself, or set ``old_keys: expendable``."
  - "rotate, compromise - ``destroy_unarchived`` no longer removes an old key that may have encrypted data. Set ``old_keys: expendable`` for that."
