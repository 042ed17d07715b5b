---
minor_changes:
  - vault role - the archiver may see which disk keys were requested and that an approval exists, but not its content. Run the playbook ``vault``
    again before you use ``keyops_disks`` with a vault server.
