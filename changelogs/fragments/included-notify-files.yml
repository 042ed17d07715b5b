---
bugfixes:
  - >-
    rotate - a scheduled job of 1.5.0 works again if its ``keyops_rotation_notify`` includes or imports a file with a task for all hosts, such as one with
    ``run_once``. In 1.6.0, that task saw only one batch, and the job still succeeded. The job now searches the files that are included with literal paths,
    and rotates all hosts in one batch if one of these files has a task for all hosts. If it cannot read some tasks beforehand, such as those of a role, it
    keeps its batches, and a warning names ``keyops_serial`` with the value ``100%``.
