---
minor_changes:
  - roles, playbooks - undocumented internal variables and registered results now begin with ``__keyops_``. Documented names are unchanged.
