---
bugfixes:
  - >-
    services role - for a systemd unit without a process, such as Debian's ``postgresql``, observe the units that it consists of, and
    restore the previous key if one does not come back. If there are none, warn unless the key has ``verify``.
