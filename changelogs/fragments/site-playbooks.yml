---
minor_changes:
  - "playbooks on the controller - ``keyops_vault_of`` selects a host's vault, if the inventory has several. Remedies include it."
bugfixes:
  - >-
    retire_host, rotate, compromise - hosts that use another vault no longer stop a retirement, a rotation or a departure, and a search for stolen
    keys may leave them out.
  - >-
    provision, rotate, archive, deliver, issue_cards, prepare, adopt, audit - a ``--limit`` that leaves them no work causes a warning instead of an
    error, so that a playbook that imports them goes on.
  - "check_vault, retire_host - a ``when`` on their ``import_playbook`` may use variables that ``localhost`` lacks."
  - "vault option - a host can archive different keys in different vaults again. ``WrongVault`` concerns only the receipts of a task's own keys."
