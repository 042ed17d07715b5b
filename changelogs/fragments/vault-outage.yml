---
bugfixes:
  - >-
    vault server - in 1.6.0, after one task had waited in vain for the server, later tasks tried only once. Each task now waits for the full ``timeout``, as
    in 1.5.0. So a later task, or a repetition with ``until``, can wait until the vault has started or is unsealed. The hosts of one task still wait only once
    together.
  - >-
    vault server - the error for an unavailable server states how long the host has really tried. It stated the whole ``timeout`` even after a single attempt.
minor_changes:
  - >-
    schedule role - a scheduled ``rotate`` waits for a vault server that is down, and then continues. It stops waiting when a fifth of the job's ``timeout``
    is left.
