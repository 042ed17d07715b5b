---
breaking_changes:
  - >-
    A hold that is placed with ``keyops_key_owner`` also prevents the destruction of the keys that are archived for that owner later, so the playbook ``hold``
    needs no schedule. Repeat the command once for each hold that an earlier release has placed on an owner. To hold only some keys, name their IDs.
    On a vault server, run the playbook ``vault`` first: to find these holds, the restorer and the destroyer must list ``holds/``.
security_fixes:
  - >-
    A quorum could destroy the archive of a key that was archived after a hold on its owner. To find out whether that has happened, look for destroyed keys of
    the owner with ``status -e keyops_find=OWNER``.
