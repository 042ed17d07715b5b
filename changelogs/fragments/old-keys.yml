---
minor_changes:
  - "rotate, key_rotation - ``old_keys: keep`` in an item keeps its replaced keys on the host, such as an Ed25519 SSH key that age uses."
bugfixes:
  - >-
    rotate, compromise - a replaced RSA key in OpenSSH format is kept again, as are its successors, because age may have encrypted to them. Remove a
    stolen one yourself, or set ``old_keys: expendable``.
  - >-
    rotate, compromise - as in 1.0.0, ``destroy_unarchived`` in ``keyops_keys`` does not remove an old key that may have encrypted data. Set
    ``old_keys: expendable`` for that.
