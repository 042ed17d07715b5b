---
minor_changes:
  - >-
    merge, vault_merge - restore archives and notes from a copy that ``accept_rollback`` or ``accept_new_vault`` vouches for. ``restored`` counts
    them, and ``not_restored`` names every object that stays in the copy.
  - >-
    rotate - registers the signing keys, archives the keys and stores the certificates that a restored vault lacks, and names them in
    ``keyops_rotation.recorded``. ``archive`` registers missing signing keys in files.
  - >-
    status - states when it had no head with which to detect a restored backup.
security_fixes:
  - >-
    merge, vault_merge - restore the signing register and the notes about hosts' keys and certificates. After a restore from backup, a signing key
    could be archived, and ``compromise`` could miss a stolen key. If you have restored a backup, merge the newer copy again.
bugfixes:
  - >-
    status - for a rotated key that is back in use, prints the command that replaces it. A plain ``rotate`` keeps such a key until it is due.
  - >-
    merge, vault_merge - a trusted copy is no longer refused because it has statements of a successor who never became an agent. They are named in a
    warning, and are not merged.
  - >-
    playbooks - during a known rollback, the report of a missing key says to merge first. Receipts cause no warning about events whose loss was
    accepted.
