---
bugfixes:
  - >-
    playbooks - a command that a message prints now selects exactly its host. For a host named ``Clone of web1``, the printed ``--limit`` selected ``web1``,
    so the command replaced the key of the wrong host. A printed limit now ends with a comma, and a printed value of ``-e`` is in JSON if Ansible would
    otherwise split it.
  - >-
    keyops_host - the playbooks that take ``keyops_host`` now work on exactly that host if its name contains a space, a colon or a comma, or begins with ``!``
    or ``&``. Ansible read such a name as a pattern, and ran the play on other hosts or on none.
