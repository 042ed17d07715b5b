---
minor_changes:
  - "request, recover, restore_host, recover_data, drill - write the letters and read the replies, so a recovery needs no run of ``agents``."
  - "recover - ``keyops_request_id`` is optional if the host has one open recovery request."
  - "recover, restore_host - a restored certificate gets its chain if the host's issuer or its other certificate files have it."
  - "data_recovery - decrypts messages to ML-KEM keys that use KDF3, as Bouncy Castle's do by default."
breaking_changes:
  - "deposit, decide, key_destruction - a migrated vault is refused, and so is a deposit from a rolled-back one. Use the new vault, or accept the rollback."
bugfixes:
  - "provision, rotate - declaring a copy of an archived key no longer lets a later run generate a new key in place of the lost original."
  - "status, audit - no longer report a recovered key as not seen. ``status`` tells a key that only lacks its certificate from a lost one."
  - "restore_host - no longer fails on the open request of an interrupted recovery whose key has been rotated."
  - "agents - a key that another recovery group can still recover is not written off. Recover it and archive it again."
  - "deposit - a deposit that is newer than the vault is kept under another name. Check mode no longer removes another run's unfinished file."
  - "migrate - a vault that is known to be rolled back still counts as such at its new address."
  - "age identities - a post-quantum or plugin identity at the top of a file stays in use, and no older recipient is announced instead."
  - "age identities - a recovered identity that succeeded the file's first one on another host is added at the top, so that hosts can share it again."
