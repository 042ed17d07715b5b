---
minor_changes:
  - >-
    apply - this new role and playbook make a host match its keys in one run. They generate, archive and certify new keys, correct names and
    permissions, and renew or replace the keys that are due. Each certificate is ordered once, and each service is reloaded once.
  - >-
    apply - a play can call the role several times on a host. A call refuses an item that differs from an earlier call's item for the same path.
    The run warns at its end of the due or lost keys that no call has declared.
