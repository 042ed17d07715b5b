---
minor_changes:
  - ansible-core 2.16, which RHEL 10 and Ubuntu 24.04 ship, is supported.
