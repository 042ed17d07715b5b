---
minor_changes:
  - documentation - a new page lists the options of ``keyops_keys``, and new guides cover scheduling, policies and upgrades.
