---
bugfixes:
  - audit - no longer fails by default for the mode or owner that a checkout gives to an issuer's encrypted CA key. The finding is ``low``.
