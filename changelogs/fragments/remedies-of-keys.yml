---
minor_changes:
  - lost_key_info - return ``lost``, ``open_request_ids``, ``request_problem`` and ``restore_problem``.
bugfixes:
  - recover, restore_host - a lost successor or predecessor of a rotation gets the passphrase, PIN, mode, owner and group of its key's item. It was
    written unencrypted, and ``rotate`` then refused the successor. Check such files if you have recovered any.
  - provision, archive - the errors for another algorithm, a destroyed archive and an archived key that signs name the playbook ``rotate``, which
    replaces the key.
  - rotate - a successor that waits for a certificate is shown with what to do next.
  - request - name the playbook that completes the recovery, and say how to unfreeze a frozen key.
