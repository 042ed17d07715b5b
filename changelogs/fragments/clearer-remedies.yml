---
bugfixes:
  - >-
    rotate - if ``keyops_rotate_before`` has a wrong value, the error now names that variable. It named a module's option.
  - >-
    request - the summary now explains how to see the request ID and the code, which Ansible hides with ``display_ok_hosts=false``.
