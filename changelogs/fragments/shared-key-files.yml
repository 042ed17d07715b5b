---
breaking_changes:
  - >-
    ``state: absent`` keeps a key file that another host may use on shared storage, and the run fails at its end. Set ``state: absent`` on all hosts of the
    file, or delete the item. If the file is a separate copy outside the system volumes, add ``destroy_unarchived: true``.
security_fixes:
  - >-
    ``state: absent`` on one host deleted a key file that other hosts used on shared storage. To find out whether that has happened, run ``audit``, which
    reports the other hosts' keys as missing.
