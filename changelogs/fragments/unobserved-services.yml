---
minor_changes:
  - "provision, rotate and recover playbooks - the summary names each service that was not notified, and why."
bugfixes:
  - "services role - a unit that is reloading is notified once it has finished; after 60 seconds the run fails and keeps the old key."
  - "services role - without ``verify``, a restarted service must still be running after ``keyops_settling_time`` (10 seconds)."
