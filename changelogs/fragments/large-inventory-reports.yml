---
minor_changes:
  - The playbooks ``status``, ``audit``, ``agents``, ``compromise`` and ``retire_host``, and the lookup ``agents``, are faster in large inventories.
