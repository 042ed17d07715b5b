---
minor_changes:
  - validate - this new playbook checks the keys, issuers, recovery groups and policy of every host without connections or secrets.
bugfixes:
  - keyops_keys - a single path in ``certificates`` is no longer split into characters when the key has a ``request`` and may be destroyed.
