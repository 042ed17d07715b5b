---
bugfixes:
  - With ``display_ok_hosts=false``, the warnings of a task that is ok were not shown.
  - The warnings of a task with ``no_log`` named its keys, files and owners. They now have only a general text.
