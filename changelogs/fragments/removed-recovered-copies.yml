---
bugfixes:
  - people, compromise - a departure no longer warns of a key that was recovered into a directory or for a new device, once a run has removed it.
