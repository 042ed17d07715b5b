---
bugfixes:
  - >-
    provision role - with ansible-core 2.17, no longer fail with a templating error when keys need further tasks, as for a CA on another host.
