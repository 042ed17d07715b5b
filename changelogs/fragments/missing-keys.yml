---
minor_changes:
  - status - lists the keys that runs have found missing or displaced by an older backup, each with its remedy.
  - provision, archive, status, audit - if a host is replaced under a new name and gets another key for the same location and
    ``key_owner``, they name the former host and the command that recovers its key (KL056, medium).
bugfixes:
  - audit - fails for a declared key that was in service and is gone, even if it is not archived (KL055, high).
  - audit - reports as lost (KL031) an archived key that an older backup has displaced, or that is gone from the declared path to
    which it was recovered.
