---
minor_changes:
  - >-
    retire_host playbook - ``keyops_host`` may name several hosts, as a list or separated by commas. The certificates of a key that only these hosts
    share are revoked.
  - compromise, rotate, provision and audit playbooks - run fewer tasks, and print fewer lines besides their result.
