---
minor_changes:
  - >-
    The controller remembers log heads in ``~/.local/state/keyops-controller``. After a backup is restored, ``decide`` destroys nothing until
    ``merge`` has accepted the rollback (``keyops_accept_rollback``). ``merge`` brings holds and destruction marks back from a newer copy.
  - key_destruction - the certificate (``keyops-destruction/2``) lists the records and encrypted shares that remain.
security_fixes:
  - decisions - an approval by the requester does not count towards the quorum.
bugfixes:
  - key_hold, vault_merge - a key ID or a copy that does not exist is an error.
  - decide, merge - the playbooks fail if they leave a key or a statement undone.
  - key_destruction - a SQLite vault that another process has open is refused before anything is destroyed.
