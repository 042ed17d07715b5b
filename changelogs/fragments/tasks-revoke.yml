---
minor_changes:
  - >-
    keyops_issuer - ``tasks`` also accepts ``certify`` and ``revoke``, two task files. ``compromise``, ``retire_host`` and ``people`` run the
    second on the controller, for each certificate that the vault notes as ordered from that issuer. Adding it rotates no key.
