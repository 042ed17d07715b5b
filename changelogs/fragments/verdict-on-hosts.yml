---
bugfixes:
  - >-
    provision, rotate, people - a run exited with 0 although ``meta: end_play`` in one host's own tasks had kept it from visiting or finishing other hosts.
    Those hosts now fail. A host that its own task has ended is named as unfinished, with a warning.
  - >-
    compromise - if ``meta`` in one of your own tasks has ended a host while its stolen key was replaced, the report names that cause under "Failures".
  - >-
    retire_host - the playbook warns if ``meta`` in an issuer's revocation tasks has ended the play before the host's keys were removed. The run used to end
    in silence.
  - >-
    schedule role - a job reported success if Ansible exited with 0 before one of the collection's playbooks had accounted for its hosts. The job now fails
    with status 70, and calls the failure hook. Run the role ``schedule`` again to update installed jobs.
