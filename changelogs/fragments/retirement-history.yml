---
minor_changes:
  - >-
    retire_host - the playbook assesses only the archives of the retiring hosts, and its steps share one pass over the vault's records and event log. Each of
    its five steps assessed every archive, and read the whole log several times. With OpenBao 2.7, the pass uses the same cache as ``status``.
  - >-
    retire_host, compromise, status - the search for a key's other holders skips the hosts that the vault's index of holders rules out.
  - >-
    retire_host, compromise - with a vault server, check mode no longer lists all certificates and rotations once for each key.
