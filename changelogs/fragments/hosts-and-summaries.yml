---
minor_changes:
  - playbooks - runs on hosts end with a summary by key. Mistyped hosts, groups, owners, agents and IDs fail with the nearest match.
  - restore_host, request - ``keyops_former_host`` or ``keyops_key_owner`` finds the keys of a renamed host.
bugfixes:
  - private_key, key_archive - the host's receipt is enough for ``KeyLost``. Run ``archive`` once to add key locations to existing receipts.
  - restore_host - fails for a host that the vault does not know, and where another key occupies the path of an archived one.
  - rotate - a certificate at ``*.next`` is validated like one from an issuer and converted to PEM. An invalid one fails the play.
  - key_recovery, data_recovery - a missing quorum names damaged approval files.
  - approve - fails if one of the agent's own shares could not be released.
  - roles - the recap counts changes that a task made before it failed.
