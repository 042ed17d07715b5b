---
minor_changes:
  - modules - a module that changes a key warns if the host has ``keyops_policy`` or ``keyops_vault`` and the task lacks that option.
    Set ``policy`` or ``vault`` to ``null`` if that is intended.
  - modules - the action group ``keyops.lifecycle.policy`` lets ``module_defaults`` set ``policy`` for all modules that accept it.
  - request, recover - warn that a key without an item is written unencrypted, and with which owner and mode.
bugfixes:
  - private_key, key_archive, audit, status - the printed command that requests a lost key names the owner in its record, so it also
    works if a role or task has set its own ``key_owner``.
  - modules - the value ``null`` for ``policy`` is no longer mistaken for an empty file if ``module_defaults`` reads the policy from a file.
  - agent, recovery, testing - a policy in ``module_defaults`` does not apply to the keys of agents, of requesters and of the test's CA.
