---
minor_changes:
  - >-
    apply - this new role and playbook make a host match its keys in one run. They generate, archive and certify new keys, correct names and
    permissions, and renew or replace the keys that are due. Each certificate is ordered once, and each service is reloaded once.
