---
minor_changes:
  - >-
    The playbook ``rotate`` registers the signing keys, archives the keys and stores the certificates that a restored vault lacks. The playbook
    ``archive`` registers missing signing keys in files. The summary of ``rotate`` and ``keyops_rotation.recorded`` name the keys.
  - The playbook ``status`` states when it had no head with which to detect a restored backup.
bugfixes:
  - >-
    Every check for a rollback uses ``keyops_expected_heads`` and the receipts of the task's host, so a controller without state no longer takes a
    restored backup for current. ``keyops_accept_rollback`` covers both, and is logged by such a controller too.
  - During a known rollback, the report of a lost or missing key says to merge first. Receipts cause no warning about events whose loss was accepted.
  - hold, decide - for an email address that is not a key owner, the error lists the IDs of its keys. The former remedy selected all keys of their owner.
