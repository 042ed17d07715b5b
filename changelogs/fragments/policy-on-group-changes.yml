---
bugfixes:
  - agents, complete_handover - a change that takes a recovery group below the policy's minimum is refused (module option ``policy``).
  - retire_host - ``destroy_unarchived`` is refused if the policy requires archiving.
