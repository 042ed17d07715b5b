---
bugfixes:
  - >-
    provision, rotate - after a token or key file is restored from a backup that is older than the last rotation, the
    current key is reported as lost, and the former key is not certified. A rollback of both key and certificate still
    succeeds.
  - provision, rotate, archive - the first run of a renamed host with a key on a token warns of its former name.
  - >-
    provision, private_key - a key is no longer reported as lost because another attached token with the same label has
    a key of that name.
