---
bugfixes:
  - rotate - ``--check`` no longer fails for an unusable successor that the real run would archive and then discard.
  - rotate - ``--check`` reports a key whose successor needs a certificate from you as waiting, not as rotated. It reports no change while the
    successor waits, and fails if the certificate that you have supplied is unusable.
