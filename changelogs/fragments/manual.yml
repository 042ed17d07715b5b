---
minor_changes:
  - documentation - ``docs/reference/keys.md`` lists the options of ``keyops_keys`` with their defaults, and new guides cover scheduling and policies.
