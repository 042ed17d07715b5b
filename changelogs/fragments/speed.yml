---
minor_changes:
  - The controller no longer compiles the collection's filters, lookups and optional features again for every host.
  - "``provision``, ``rotate`` and ``archive`` send fewer requests to a vault server, because a task no longer reads the same objects repeatedly."
  - Vault servers - the workers of a run take turns at the event log, so an event takes about four HTTP requests even with 50 forks.
    Small tasks open fewer connections. A run warns if the log loses events while it runs.
  - >-
    ``archive`` runs fewer tasks for each host, and so do ``provision`` and ``rotate`` with a CA on a host or token.
    The numbers of ``ok`` and ``skipped`` tasks in the recap change accordingly.
bugfixes:
  - certify role - if the host that submits a batch of CSRs fails, the other hosts name it in their error and continue with their other issuers.
  - provision role - a staged key that cannot be moved into service no longer keeps the services of other keys from being updated.
