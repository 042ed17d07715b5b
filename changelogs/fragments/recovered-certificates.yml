---
breaking_changes:
  - >-
    recover, restore_host, key_recovery - a key whose item names no certificate gets its archived certificates in the new file ``KEY.crt``, unless its
    directory still has them. To choose the file, set ``certificate`` in the item. A restored certificate gets its chain from the vault if the host has
    none. With a vault server, run the playbook ``vault`` once, or let your own policy for the restorer read and list ``signing/chain/*``.
bugfixes:
  - >-
    import_keys, archive - the chain in a key's file or certificate file was not kept, so the file that an owner received after a recovery lacked its
    intermediate CAs. If you still have the files of an earlier import, import them again to add their chains.
