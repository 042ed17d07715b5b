---
minor_changes:
  - >-
    retire_host - the playbook assesses only the archives of the retiring hosts, and its steps share one pass over the vault's records and event log. Each of
    its five steps assessed every archive, and read the whole log several times. With OpenBao 2.7, the pass uses the same cache as ``status``.
