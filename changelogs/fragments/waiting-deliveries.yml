---
minor_changes:
  - people - ``waiting.csv`` and ``waiting.json`` in ``keyops_people_dir`` say where each waiting file and page goes.
bugfixes:
  - people - a file's name has the person's address or none. It had ``anna-berg@`` for ``anna_berg@``, which may be
    someone else's.
