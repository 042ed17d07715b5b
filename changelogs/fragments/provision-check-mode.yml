---
bugfixes:
  - provision - check mode no longer fails for a lost, frozen or banned key that the run replaces, and predicts the new key's archive and certificate.
