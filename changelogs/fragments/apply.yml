---
minor_changes:
  - >-
    apply - the new role and the new playbook ``apply`` make a host match its keys in one run. They generate, archive and certify new keys, correct names and
    permissions, and renew or replace the keys that are due. Each certificate is ordered once, and each service is reloaded once. A play can call the role
    several times on a host.
