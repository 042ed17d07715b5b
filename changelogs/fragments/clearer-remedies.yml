---
bugfixes:
  - >-
    rotate - if ``keyops_rotate_before`` has a wrong value, the error now names that variable. It named a module's option.
  - >-
    request - the summary now explains how to see the request ID and the code, which Ansible hides with ``display_ok_hosts=false``.
  - >-
    audit - the findings KL026 and KL027 now have a remedy that fits a wrong variable, a missing directory, or a login that lacks a permission. Errors
    in ``keyops_audit_search`` and ``keyops_audit_expiring_within`` name these variables.
  - >-
    audit, lifecycle_log_info - a lost head of the event log is reported once, even if it is expected several times.
  - >-
    status - the remedy for a damaged archive now mentions ``bao kv undelete``.
  - >-
    status - a relative ``XDG_STATE_HOME`` no longer causes a warning about a missing directory.
