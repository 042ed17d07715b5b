---
minor_changes:
  - 'keyops_keys - every playbook also manages the keys in each ``keyops_keys__NAME``, which is a list or ``{role: NAME}``. Add that line to
    the inventory for each role that declares keys.'
  - provision - the result ``keyops_provisioned.by_key`` has each key's ID and certificate, and whether either has changed.
  - provision, validate - warn if a role's ``vars/`` or an unrelated group hides a list of keys, and if two roles declare one key differently.
bugfixes:
  - provision - the fact ``keyops_age_recipients`` keeps the identities of the run's earlier calls.
