---
breaking_changes:
  - >-
    provision - a key that is missing while its certificate, CSR or successor remains fails with ``KeyLost``, in a file or on a token. ``provision``
    generated and certified another key unasked, which hid a deleted key or a store that was not mounted. Restore the key, or set ``lost: replace`` in its
    item for one run. That includes a replaced token or card (``issue_cards``), and a path whose key you have removed with ``state: absent``. A reinstalled
    host, which has none of these files, gets its new signing keys as before.
  - >-
    provision, apply, private_key - a key that the vault knows on a token, and whose item has no ``certificate``, fails with ``KeyLost`` if it is missing.
    It was generated again with a warning. Attach its token, or set ``lost: replace`` for one run.
  - >-
    apply, rotate - the error class for a missing key whose certificate, CSR or successor remains is ``KeyLost``, as for every other lost key. If your
    tasks compare ``error_class`` with ``KeyNotFound`` or ``KeyExists`` for such a key, change them.
bugfixes:
  - >-
    apply - ``lost: replace`` ordered two certificates for a missing key whose successor was waiting. It now orders only that of the successor.
