---
minor_changes:
  - Python 3.15 is supported on controllers and hosts, and no longer causes a warning.
