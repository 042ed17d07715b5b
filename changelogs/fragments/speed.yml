---
minor_changes:
  - "``provision``, ``rotate`` and ``archive`` send fewer requests to a vault server, because a task no longer reads the same objects repeatedly."
