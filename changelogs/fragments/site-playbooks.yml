---
minor_changes:
  - playbooks on the controller - ``keyops_vault_of`` selects a host's vault, if the inventory has several.
bugfixes:
  - retire_host, rotate, compromise - hosts that use another vault no longer stop the run.
  - provision, rotate, archive, deliver, issue_cards, prepare, adopt, audit - a ``--limit`` that leaves no work warns instead of failing.
  - check_vault, retire_host - a ``when`` on their ``import_playbook`` may use variables that ``localhost`` lacks.
  - vault option - a host can archive different keys in different vaults without ``WrongVault``.
