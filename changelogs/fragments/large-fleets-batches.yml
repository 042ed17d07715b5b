---
minor_changes:
  - provision, rotate, deliver - in large inventories, batches and hosts no longer read the variables of all other hosts.
