---
breaking_changes:
  - >-
    Modules - a task without the option ``vault`` or ``policy`` uses its host's ``keyops_vault`` or ``keyops_policy``,
    with only the login of the module's duty. Your plays need no ``module_defaults`` for them. Where a task must work
    without the vault or the policy, for example before the vault exists, set ``vault: null`` or ``policy: null``.
security_fixes:
  - >-
    Modules - a task without the option ``vault`` certified a banned key and replaced a lost one, and a task without
    ``policy`` checked no rule, although the host had those variables. To find out whether it has happened, search your
    logs for the warnings ``ignores keyops_vault`` and ``ignores keyops_policy``, and run the playbook ``audit``.
