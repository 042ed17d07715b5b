---
bugfixes:
  - >-
    services - a reload, restart or check of a service that missed the deadline of a step made its whole host count as unreachable, which also stopped a CA on
    that host. If the host still answers, only the keys of that service now fail, and the summary names the service.
  - >-
    services - a key was never restored if its service rejected it only after the deadline of a step. The same or the next run now restores it. No run starts
    a second reload or restart of a service while an earlier one may still be running.
  - >-
    schedule role - a scheduled ``rotate`` could count a key as ``unchanged`` and advance its expiry metric although its services had not been notified. Until
    its services are notified, the key now counts as ``failed``, and keeps its former expiry time.
  - >-
    services - on an SSH host without systemd, a restart that missed the deadline of a step could end between ``stop`` and ``start``, and leave the service
    stopped. The restart now runs to its end.
  - >-
    schedule role - the runner of a scheduled job printed the path of its configuration as a Python list when a run failed.
  - >-
    schedule role - the role warned of an access issue if the directory for units or for crontabs did not exist.
minor_changes:
  - >-
    schedule role - the failure hook of a scheduled job gets the services that have missed a deadline in ``KEYOPS_SLOW_SERVICES``.
