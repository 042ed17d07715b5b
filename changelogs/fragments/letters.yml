---
major_changes:
  - >-
    agents - this new playbook (module ``recovery_agents``) converges the archive to the inventory's recovery groups by letters, asks for proofs, and
    retires former agents. Groups take ``successors``, ``recipient`` and ``prover``. The playbooks of the single steps remain.
  - keyops-agent - this new command lets agents enrol, answer letters, renew certificates and change their passphrase without Ansible.
minor_changes:
  - key_recovery, data_recovery - warn when a former quorum has recovered a key.
bugfixes:
  - Expired certificates no longer block a change of agents, ``merge``, or the verification of a deposit.
  - recovery_approval - a request file is accepted after mail has wrapped or quoted its lines.
  - archive_status - the requester's own approval is no longer shown as a vote.
