---
bugfixes:
  - >-
    recovery_agents - if a group has lost its quorum for an unused disk key, the key's other groups are asked to approve destroying its
    replaced shares. The playbook ``agents`` used to fail on every run with "Old shares remain".
