---
minor_changes:
  - "playbooks - ``keyops_vault_of`` selects a host's vault for a playbook on the controller, if the inventory has several."
  - "playbooks - the closing summary gives each failure's cause and remedy, and names the services that were not notified."
  - "playbooks - are faster in large inventories, and with a file CA on the controller."
  - "keyops_keys - one error names the mistakes of several items, with hints for common ones such as the option names of community.crypto."
  - "schemas - editors can complete and check the inventory's variables and policies with the JSON Schemas in ``schemas/``."
  - "audit, status - the audit's page starts with a verdict and the findings. Both omit lines with nothing to report."
  - "compromise, retire_host - the report gives the path of each CRL to publish."
  - "documentation - a page lists the options of ``keyops_keys``, and guides cover TLS, CAs, HSMs, policies, scheduling, upgrades and other tools."
  - "documentation - the short description of a plugin that only roles and playbooks need starts with \"Internal:\". These plugins keep working."
bugfixes:
  - "playbooks - a ``--limit`` that leaves no work for a playbook for many hosts warns instead of failing."
  - "playbooks - many errors and findings have a corrected remedy, and cite a policy's rule in the section where it was written."
  - "retire_host, rotate, compromise - hosts that use another vault no longer stop the run."
  - "check_vault, retire_host - a ``when`` on their ``import_playbook`` may use variables that ``localhost`` lacks."
  - "vault option - a host can archive different keys in different vaults without ``WrongVault``."
  - "modules - calls to a local host are no longer slow if ``PYTHONUNBUFFERED`` is set on the controller, as in many container images."
