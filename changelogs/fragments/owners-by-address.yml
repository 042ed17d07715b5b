---
minor_changes:
  - Commands that take a key owner accept an address that only one person in ``keyops_people`` has had, and otherwise list the IDs.
    ``key_archive_info`` returns the owner as ``key_owner``.
bugfixes:
  - The playbooks ``request``, ``recover_data``, ``hold`` and ``decide`` name the keys that have one of the owner's addresses but another owner.
