---
bugfixes:
  - provision - check mode no longer fails for a lost, frozen or banned key that the run replaces, and predicts the new key's archive and certificate.
  - archive, deliver - check mode fails for a missing key, directory or user as the real run does, unless the run includes another playbook.
  - provision - if a second run completes a new combined file first, the error says to run again, instead of to generate or remove the key.
