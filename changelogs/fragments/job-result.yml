---
minor_changes:
  - >-
    playbooks - ``provision``, ``rotate``, ``archive``, ``audit``, ``status``, ``request`` and ``recover`` set the job artifact ``keyops_result``,
    with the outcome, counts, failed keys, the request's ID and the head of the event log.
  - provisioned_keys - the return value ``key_errors`` has the error of each failed key.
