---
minor_changes:
  - The controller no longer compiles the collection's filters, lookups and optional features again for every host.
  - "``provision``, ``rotate`` and ``archive`` send fewer requests to a vault server, because a task no longer reads the same objects repeatedly."
