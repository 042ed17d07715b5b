---
minor_changes:
  - keyops-agent - runs on Windows without WSL. Hosts and the controller still need a POSIX system.
