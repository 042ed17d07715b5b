---
bugfixes:
  - agents - after a group has lost its quorum, the report names the keys that only another group can recover, and that must be archived again.
  - archive - the failure for an outdated archive of a key that was imported with ``through_memory`` returns its ``remedies``.
  - rotate, audit, compromise - an offline root's host is not required when a root that the inventory has dropped, or its CRL, expires.
  - retire_host - an encrypted old key is read with the passphrase of its item, also if the item's own key is missing.
  - private_key - if ``regenerate`` cannot replace a key because its URI has ``id=``, the error says to remove that.
  - recover - a key that was imported with ``through_memory`` can be archived again after one of its groups has lost its quorum.
  - retire_host - a full disk on the controller no longer causes a traceback for a key on a token.
