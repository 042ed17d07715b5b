---
security_fixes:
  - >-
    rotate, retire_host, key_rotation - a ban in the vault, which any scheduled job's login can write, no longer destroys a CA's key. ``rotate`` replaces
    the key and keeps it unused, or fails if the token would lose it at the switch. It prints the ``compromise`` command that destroys the key.
  - >-
    rotate - a ban or revocation no longer begins a rotation that destroys a CA's key on a token through ``destroy_unarchived``, unless the run names the key.
  - >-
    provision, rotate - a ban, or a note that a host is out of service, no longer lets one host destroy a CA's key or an unarchived decryption key that
    another host declares with ``shared_hsm``.
minor_changes:
  - compromise - a former key of a CA that the run names is destroyed, unless its item has ``old_keys=keep``.
