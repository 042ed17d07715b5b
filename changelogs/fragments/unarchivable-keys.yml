---
security_fixes:
  - >-
    A decryption key was generated on a host without ``keyops_recovery_groups``, with only a warning, so its data could be lost with it. To find such keys,
    run ``validate``, which lists each as ``Not archived``.
breaking_changes:
  - >-
    A decryption key is not generated on a host without ``keyops_recovery_groups``, so no data is encrypted to a key that has no archive. An existing one
    fails ``provision`` and ``apply`` at their end, gets no successor, and is a mistake for ``validate``. Set ``keyops_vault`` and ``keyops_recovery_groups``
    for the host, or ``archive: false`` in the item. The module ``private_key`` is exempt. ``inventory_check`` has no result ``unarchived_key``.
  - >-
    The role ``archive`` fails for an item without ``usage``, after it has archived the other keys, and ``key_options('key_archive')`` returns such an item.
    It was skipped with a warning. Set its ``usage``, or ``archive: false``.
minor_changes:
  - "An item with ``archive: false`` gets its CSR without ``require_receipt: false``."
