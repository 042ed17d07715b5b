---
bugfixes:
  - compromise, retire_host - a run that publishes the revocation of a killed one notes it in the vault, so that a CA with lost records no longer drops it.
