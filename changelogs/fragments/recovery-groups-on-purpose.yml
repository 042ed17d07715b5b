---
breaking_changes:
  - >-
    agents lookup - no key is sealed if a file contains several agents, or if a relative path leads to different agents in the working directory and next to
    the inventory. Both were warnings, and could give keys to the wrong agents. Renewals go on, and the run fails at its end. Save each agent as a separate
    file, or give the lookup an absolute path. If that changes a group, run the playbook ``agents``.
