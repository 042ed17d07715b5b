---
bugfixes:
  - adopt playbook, key_adoption - warn about a configured search path that does not exist, and fail instead of proposing no keys if none does.
  - audit role - a missing directory is also reported if it is listed in ``paths`` of ``keyops_audit_search``.
