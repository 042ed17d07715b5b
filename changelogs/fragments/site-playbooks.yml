---
bugfixes:
  - "provision, rotate, archive, deliver, issue_cards, prepare, adopt, audit - a ``--limit`` that leaves them no work causes a warning instead of an error, so that a playbook that imports them goes on."
  - "check_vault, retire_host - a ``when`` on their ``import_playbook`` may use variables that ``localhost`` lacks."
  - "vault option - a host can archive different keys in different vaults again. ``WrongVault`` concerns only the receipts of a task's own keys."
