---
bugfixes:
  - apply, rotate - a key whose files have other hard links or are mount points keeps working. Its due certificate is written in place, with a
    warning. The run fails only if the key itself is due.
  - apply, compromise, key_rotation, rotate - a banned key is replaced although its file has other hard links. The run then fails for those links.
  - apply, rotate - if a CA no longer issues one of the requested purposes, such as ``clientAuth``, its certificate is installed in the last two days
    of the one in use. The run then fails with ``certificate-lacks-names``, as for a missing name.
