---
bugfixes:
  - key_archive - refuses to archive a key again while its approved destruction is unfinished.
  - recovery_agents, archive_status - a key that was archived again during an unfinished destruction can be destroyed by a new decision.
  - key_destruction - if another decision has begun to destroy a key, the result names that decision.
