---
bugfixes:
  - >-
    A replaced CRL, report, escrow deposit or other output keeps its ACL and extended attributes, as keys and
    certificates do. An attribute that cannot be copied causes a warning.
