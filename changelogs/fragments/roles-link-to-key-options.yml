---
minor_changes:
  - roles - the description of ``keyops_keys`` refers to the options in ``docs/reference/keys.md``, instead of repeating
    their names.
