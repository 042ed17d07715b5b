---
minor_changes:
  - >-
    merge playbook, vault_merge - restore archives and all notes from a copy that ``accept_rollback`` or ``accept_new_vault`` vouches for.
    The return values ``restored`` and ``not_restored`` count what was restored, and name every object that stays in the copy.
  - >-
    status playbook - fail while bans are missing that a merge has seen during a known rollback. Restore them, or dismiss them with
    ``keyops_dismiss_bans`` of the merge playbook.
security_fixes:
  - >-
    merge playbook, vault_merge - restore the signing register and the notes about hosts' keys and certificates. After a restore from backup, a
    signing key could be archived, and ``compromise`` could miss a stolen key. If you have restored a backup, merge the newer copy again.
bugfixes:
  - >-
    merge playbook, vault_merge - ``accept_rollback`` no longer vouches for a copy if the controller has followed the vault's log and knows of no
    rollback. A variable that was left set made the bans of a rehearsal permanent.
  - >-
    merge playbook, vault_merge - a copy that is vouched for is no longer refused because it has statements of a successor who never became an
    agent. They are named in a warning, and are not merged.
