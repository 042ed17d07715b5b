---
breaking_changes:
  - >-
    The option ``create`` of ``keyops_vault`` and of the modules' ``vault`` defaults to ``false``, so a wrong path fails and cannot start a second vault.
    An existing vault needs no step, and you can delete ``create: false``. Create a new SQLite vault once with the playbook ``vault``, also before you
    schedule a job or accept a new vault with ``merge``. In a test with a temporary vault, set ``create: true``. ``migrate``, ``deposit`` and the role
    ``testing`` still create their files.
security_fixes:
  - >-
    A run with a wrong path of the SQLite vault, such as one with another ``HOME``, created a second vault. A reinstalled host then got a new key in place
    of its archived one. To find out whether this has happened, search the logs of earlier runs for ``A new, empty vault was created``, and each account that
    runs the playbooks for a second vault file. Keep both files, and import the second with ``merge`` (``docs/how-to/restore-a-backup.md``).
