---
bugfixes:
  - >-
    status - a recent proof was called too old if its agent had since been reported as lost, or removed from the group and added again. The status now
    gives that reason.
