---
minor_changes:
  - >-
    request, restore_host, recovery_request - if a key cannot be written to its destination file, the run warns before any agent is asked. The playbooks also
    warn of a key whose archived certificates will not be written.
bugfixes:
  - >-
    request - the playbook refuses the path of a PKCS#12 keystore whose item does not declare a keystore. Before, ``recover`` refused that path only after the
    agents had approved.
  - >-
    recover, restore_host, key_recovery - a key that cannot be written to its destination no longer blocks the other keys. The run writes the other keys, and
    then fails and names the unwritten key. The approvals for that key remain valid.
