---
minor_changes:
  - status playbook - shows the state of each LUKS volume that has a disk key, and fails if that key is stale.
  - audit role - checks the keyslots of disk keys (KL045, KL047), and reports LUKS volumes in ``/etc/crypttab`` that have none (KL046, of
    medium severity). Set ``keyops_audit_crypttab`` to an empty string to skip that file.
  - private_key_info - the new option ``volumes`` reads LUKS headers.
  - compromise and retire_host playbooks - report what happens to the keyslots of disk keys.
