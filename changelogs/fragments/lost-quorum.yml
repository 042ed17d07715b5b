---
minor_changes:
  - >-
    recovery_agents (playbook agents) - retires the revisions of a group that has lost its quorum, once their keys are archived again and a waiting period
    has passed. Agents need ``keyops-agent`` 1.1 to answer that letter.
  - >-
    recovery_agents (playbook agents) - ``write_off`` (``keyops_write_off``) writes off keys that nobody can recover. The status then lists them and
    passes.
breaking_changes:
  - >-
    key_archive - gives no shares of archived keys to a new agent whose handover was declined, and warns while a handover is pending. Put the right
    ``agent.yml`` into the inventory, or have the letter answered again, and run the playbook ``agents``.
bugfixes:
  - archive_status - no longer recommends the playbook ``agents`` where it can do nothing.
