---
minor_changes:
  - >-
    A scheduled job with the playbook ``apply`` waits for a vault server that is down, and continues after a short night with the hosts that it did not
    reach. One job ``apply`` can replace the jobs ``archive`` and ``rotate``, which keep working. To switch, add it, set ``state: absent`` on those two, and run
    the role ``schedule``. Unlike them, it also carries out your edits of the inventory. ``KeyopsJobHasVanished`` fires for seven days for each removed job.
    Unlike a job ``archive``, it counts a key that does not match its item only as failed, not as refused, and the keys of an unreachable host not as pending.
breaking_changes:
  - >-
    A scheduled job with the playbook ``apply`` works in batches, as one with ``rotate`` does, so a host that hangs or a short time limit does not leave every
    certificate unrenewed. If your own tasks need all hosts at once, and the job does not detect that in ``keyops_rotation_notify``, give the job the variable
    ``keyops_serial: 100%``.
