---
release_summary: >-
  There is now one way to do each job: ``apply`` manages a host's keys, also as the nightly job, and recovery agents answer letters with ``keyops-agent``. A
  run that leaves a wrong result or overdue work now fails and prints its remedy, where 1.7.0 often only warned. Everything that earlier releases have stored
  still opens, and agents keep their keys. Some plays need changes, and some steps come before the installation, so start with ``docs/how-to/upgrade.md``. The
  porting guide below is grouped by what you have, and "Security Fixes" shows how to find out whether a leak or a loss has affected you.
