---
breaking_changes:
  - >-
    keyops_keys - a variable whose name begins with ``keyops_keys__`` is now a list of keys. Rename your own, of which 1.5.0 warned as unknown. If
    ``keyops_keys`` uses one of them, it is evaluated as before, with a warning.
  - provision - the role sets ``keyops_provisioned``. Rename a result that your play registers under that name.
  - >-
    compromise - it fails while a ``crl_file`` whose key has no item still accepts a revoked certificate. If that service is gone, provision an item for
    its key with ``state=absent``.
  - >-
    schedule - once the role has run again, a job waits for one step on a host for only a tenth of its ``timeout``, and at least 15 seconds. Set
    ``keyops_step_timeout`` if a step needs longer.
  - schedule - deploy the files of the recovery agents before the role installs a job that needs them.
  - SoftHSM2 - root may no longer write to another user's token. Set ``ansible_become_user`` to the token's owner.
  - keyops-agent - at a terminal, it asks for the officer's code before it hands over or repairs shares. Adapt scripts that answer through a pseudo-terminal.
  - vault role - with the updated policies, ``retire_host``, and ``compromise`` for a host, need the duty ``migrator``.
