---
bugfixes:
  - schedule - a job is no longer installed if its user or working directory keeps it from reading the recovery agents or a role that its
    playbook needs. Such a job failed in every run. Set the job's ``directory``. If the job can still serve other hosts, or lacks only the policy, the
    role warns.
