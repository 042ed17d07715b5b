---
breaking_changes:
  - >-
    ``keyops_tokens`` initialises no token in place of a missing one on which the vault knows keys of the host, so an unmounted store starts no second token
    with new keys. To replace a broken token, set ``lost: replace`` in the items of its keys, or accept ``missing-used-token`` and recover them.
