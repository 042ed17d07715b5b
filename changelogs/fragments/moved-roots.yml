---
bugfixes:
  - >-
    provision - if a root's item moves to another host or location before its key does, the key is reported as lost. A second root of that name was
    generated, and members then rejected the fleet's certificates. Copy the key with its certificate and records, or set ``lost`` to ``replace``.
