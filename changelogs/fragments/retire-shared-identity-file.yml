---
bugfixes:
  - >-
    retire_host - an age identity file that another host may use, for example on a network share, now keeps all its identities. Before, the run removed
    the file's first identity, which is the one in use.
