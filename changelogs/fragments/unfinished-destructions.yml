---
bugfixes:
  - key_archive - refuses to archive a key again while its approved destruction is unfinished.
  - recovery_agents, archive_status - a key that was archived again during an unfinished destruction can be destroyed by a new decision.
  - key_destruction - if another decision has begun to destroy a key, the result names that decision.
  - >-
    recovery_agents, archive_status - if only the shares from before a change of agents can save a key, they advise recovering it instead of a handover
    that never starts, and the former agents get letters for that recovery.
