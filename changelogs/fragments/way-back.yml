---
bugfixes:
  - apply, rotate - a service that rejects its new key gets the old one back also if the vault has failed meanwhile, or if the disk is full.
