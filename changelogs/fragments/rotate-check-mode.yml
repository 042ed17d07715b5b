---
bugfixes:
  - rotate - ``--check`` no longer fails for an unusable successor that the real run would archive and then discard.
