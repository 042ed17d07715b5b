---
minor_changes:
  - >-
    keyops_keys, key_archive - With the option ``match``, an item stands for the key files that an application writes to a
    directory. They are archived and audited, and a pruned one can be requested by its path.
  - archive - The summary counts the hosts that had nothing to archive, and the keys that each pattern has matched.
bugfixes:
  - schedule - ``KEYOPS_FAILED_KEYS`` names the declared keys that were not found or could not be read.
