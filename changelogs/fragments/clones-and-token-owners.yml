---
minor_changes:
  - provision - warns if hosts have one signing key outside a shared HSM, or certify one decryption key for different names, as a
    cloned machine does. The warning has the command that gives the clone its own key, and stays a warning with ``keyops_strict``.
  - rotate - replaces a clone's decryption key without ``split_shared`` if ``keyops_rotate_key_ids`` names it. That clone then no
    longer blocks the rotation of its original.
  - audit - reports a declared decryption key that hosts certify for different names, as KL009 with the severity ``medium``.
bugfixes:
  - SoftHSM2 - a key or certificate that root wrote to another user's token was hidden from that user, so a rotation left a service
    without its key. Such writes are now refused, also in a play that changes the files' owner afterwards. Set
    ``ansible_become_user`` to the user that the error names.
