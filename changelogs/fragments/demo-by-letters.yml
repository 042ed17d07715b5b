---
minor_changes:
  - make demo - shows the inventory and each command, recovers by letters, and ends with the status and the path of the audit page.
