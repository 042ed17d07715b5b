---
minor_changes:
  - >-
    provision and rotate playbooks - ``keyops_serial`` sets the batch size, so that the nodes of a cluster are not restarted together. A service
    that does not come back stops later batches, and any other failure affects only its host. Pass it as an extra variable; a value that is
    only in the inventory is refused.
