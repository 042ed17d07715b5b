---
minor_changes:
  - inventory_check - the new option ``runs_on`` checks that the hosts of later plays exist and that ``--limit`` includes them.
breaking_changes:
  - >-
    playbooks - those that run on the controller, such as ``hold``, ``status`` and ``agents``, fail if ``--limit`` excludes ``localhost``. They used
    to do nothing and exit with 0, also when imported. Run them without ``--limit``, or add ``localhost``, as in ``--limit mail1,localhost``.
  - >-
    playbooks - those that run on hosts fail if ``--limit`` excludes ``keyops_host``, every host of ``keyops_hosts``, or every host that has the
    required ``keyops_keys``, ``keyops_exports`` or ``keyops_recovery_groups``. Run them without ``--limit``, or with the limit that the error suggests.
  - >-
    playbooks - ``--limit`` no longer skips the checks for a mistyped ``keyops_hosts``, a missing or unknown ``keyops_host``, and an inventory without
    the required variables. Correct the variable that the error names.
  - >-
    playbooks - a ``keyops_host`` that is set only in the inventory is refused, because the playbook then ran on ``localhost`` instead of that host.
    Use ``-e keyops_host=NAME``.
  - >-
    issue_cards playbook - if no host has ``keyops_exports``, it fails before it generates keys instead of afterwards. Define ``keyops_exports``, or
    run ``provision``.
  - >-
    retire_host and check_vault playbooks - a ``when`` on their ``import_playbook`` is also evaluated for ``localhost``, as for all other playbooks.
    If it uses a variable that only some hosts have, add the filter ``default``.
