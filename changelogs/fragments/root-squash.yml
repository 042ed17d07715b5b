---
bugfixes:
  - >-
    If root is denied access to another user's directory, as on NFS with ``root_squash``, the error names that user
    for ``become_user``.
