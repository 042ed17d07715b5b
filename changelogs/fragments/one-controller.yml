---
minor_changes:
  - The collection and ``keyops-agent`` set no upper limit on ansible-core or a library of the controller, and no longer warn of a newer one.
    Intel Macs keep cryptography 48.
