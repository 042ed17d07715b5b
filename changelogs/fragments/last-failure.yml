---
bugfixes:
  - >-
    playbooks and roles - a host's last failure has the ``error_class`` of its cause again, now also with ``keyops_serial`` and where a role
    finishes the other keys first.
