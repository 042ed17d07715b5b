---
bugfixes:
  - key_recovery, data_recovery - too few approvals fail with ``QuorumNotReached`` and a remedy, not ``ShareMismatch``, for a shared or reshared key.
  - key_recovery, data_recovery - if another owner has archived the key to other agents, a failure for lack of approvals names that owner.
  - recovery_agents, archive_status - a recovery request no longer counts as approved through retired agents, destroyed shares or another owner's archive.
  - recovery_agents - a refused write-off says why the key does not qualify, and what to do instead.
  - private_key, key_rotation, host_retirement - the refusal to remove a key says how to verify another archive of it, if the vault has one.
  - handover_completion, recovery_agents - a handover completes although the successor has also accepted shares that a restored vault lacks.
  - provision and rotate roles - the command for a lost key requests that key by its ID if another host has archived it and only a receipt locates it.
