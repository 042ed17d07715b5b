---
minor_changes:
  - >-
    schedule role - a job can run the playbook ``apply``, or your own play that calls the role ``apply`` several times on a host. The job keeps the expiry
    metrics of every call, also if a call does not run. It fails if the role reaches no host, or if the play has rescued or ignored a failure of the role. Run
    the role ``schedule`` again before you schedule a play that calls ``apply``, so that it installs the new runner.
