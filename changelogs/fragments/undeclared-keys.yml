---
minor_changes:
  - >-
    rotate, archive - Warn of a key that was provisioned or archived but is not in ``keyops_keys``, if it is lost, if today's
    agents cannot recover it, or if its CRL is due. These stay warnings with ``keyops_strict``.
  - >-
    audit - The new findings KL061 to KL063 (medium) report the loss, the expired certificate and the due CRL of such a key.
    The totals of keys and of expired certificates include it.
bugfixes:
  - >-
    compromise - A ``crl_file`` that the playbook cannot update, because its key is not in ``keyops_keys`` or its host has no
    ``keyops_trusted_roots``, is listed under "Left to do" and fails the run. The run used to pass while that host still
    accepted the revoked certificate.
  - status - It no longer advises ``rotate``, ``provision`` or ``archive`` for a key that is not in ``keyops_keys``, which they skip.
