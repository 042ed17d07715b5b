---
minor_changes:
  - roles and playbooks - ``keyops_vault.logins`` holds a login for each of the duties archiver, restorer and auditor. Each task evaluates only the
    one that it needs. Your own tasks select one with the new lookup ``vault``, and the playbook ``check_vault`` with ``keyops_duty``.
  - modules and playbooks - input and output files on the controller may be relative to the directory in which Ansible was started.
bugfixes:
  - playbooks - relative paths no longer depend on the environment variable ``PWD``, which may be stale or unset under cron, sudo and AWX.
  - roles - a ``keyops_vault`` that uses an undefined variable is an error, instead of counting as no vault.
