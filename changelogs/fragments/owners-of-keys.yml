---
minor_changes:
  - keyops_keys, key_archive - ``key_owner`` can be set on an item. ``request`` and ``restore_host`` create one request for each owner.
  - request, recovery_request - ``keyops_request_email`` and ``email`` select an owner's keys by the address in their certificates.
  - requests_by_owner - a new filter, which divides lost keys among recovery requests.
