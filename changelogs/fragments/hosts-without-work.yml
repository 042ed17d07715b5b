---
bugfixes:
  - >-
    archive - a host that had nothing to archive failed in 1.6.0 if it had an archived key outside ``keyops_keys``, and the run lacked the host's password or
    connection plugin. The run now warns that it has not checked that key, so a play of 1.5.0 works again. The first host of the play still needs its
    connection plugin and its login password, but not its ``ansible_become_password``.
  - >-
    rotate - in a run without batches, a host without keys and disks no longer fails if the run lacks its password or its connection plugin. The run warns
    that it has not checked the keys outside ``keyops_keys``. The first host of the play still needs its connection plugin and its login password.
