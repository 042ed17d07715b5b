---
minor_changes:
  - ansible-core 2.16, which RHEL 10 and Ubuntu 24.04 ship, is supported.
bugfixes:
  - If a template fails, the closing summary and the report of ``compromise`` no longer repeat the variable that older versions of Ansible quote, which may
    contain literal passphrases.
