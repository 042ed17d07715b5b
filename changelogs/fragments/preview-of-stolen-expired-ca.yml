---
bugfixes:
  - compromise - ``--check`` no longer fails on the CRL of an expired CA whose key the real run replaces.
