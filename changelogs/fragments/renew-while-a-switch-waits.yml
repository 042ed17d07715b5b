---
bugfixes:
  - >-
    rotate role - while the switch of a key on a shared HSM waits for a host, the other hosts' due certificates are
    renewed for the key in use. They used to expire.
