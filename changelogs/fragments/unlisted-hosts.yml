---
minor_changes:
  - status, audit - list the hosts that the vault knows and the inventory lacks, including those with only signing keys. This fails no run.
  - retire_host - the time to retire hosts that have left the inventory grows linearly with their number.
