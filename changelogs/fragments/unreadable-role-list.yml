---
bugfixes:
  - >-
    playbooks - a role's list of keys that the playbooks cannot read no longer stops the other keys of its host, or the calls of other roles. The other keys
    are renewed, archived and audited, and the host then fails with an error that names the role and its line ``keyops_keys__NAME``. Until the list is
    corrected, the host is not retired, and no key is recovered on it without an item or explicit options.
