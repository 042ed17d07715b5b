---
breaking_changes:
  - >-
    agents lookup - no key is sealed if a file contains several agents, or if a relative path leads to different agents in the working directory and next to
    the inventory. Both were warnings, and could give keys to the wrong agents. Renewals go on, and the run fails at its end. Save each agent as a separate
    file, or give the lookup an absolute path. If that changes a group, run the playbook ``agents``.
  - >-
    A key is sealed only to recovery groups that are in use, or that the playbook ``agents`` has recorded, so a missing or wrong file cannot change who can
    recover it. After you change or add a group, run ``agents`` once before ``apply``, ``archive`` or ``people``. On a vault server, that needs the duty
    ``migrator``. A group whose change was declined is refused for new keys too. Unchanged groups need no step.
    While a group is refused, ``apply``, ``provision`` and ``people`` generate no decryption key for it.
    Archived keys get a changed group only through its handover or resharing, unless the group has lost its quorum: ``archive`` does not replace that procedure.
security_fixes:
  - >-
    ``apply`` and ``archive`` sealed existing keys to whichever agents the inventory had, for example those of a directory ``agents`` in the working directory.
    If an agent's file was missing, new keys were sealed without that agent. To find out whether either has happened, run ``agents --check``, which plans a
    change for every archive with other agents than the inventory. Rotate the keys that were sealed to the wrong people.
