---
bugfixes:
  - >-
    The playbooks ``compromise`` and ``rotate`` now replace a role's banned key that has a self-signed certificate, after its item has got other names and
    a CA as the issuer. Before, ``rotate`` asked for the role's play, and that play refused the banned key.
