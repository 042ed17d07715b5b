---
minor_changes:
  - keyops_issuer - the option ``crl_directory`` of ``authority`` names a directory on a host or on the controller, to which
    ``apply``, ``provision``, ``rotate``, ``people``, ``compromise`` and ``retire_host`` write the CA's CRLs under the names
    of ``crl_url``. It replaces your own task that copies ``crl.der``.
breaking_changes:
  - keyops_issuer - the controller now fetches the ``crl_url`` of ``authority``, so that no run passes while clients accept a
    revoked certificate or are about to reject all others. A run fails with ``stale-published-crl`` if the CRL there is overdue
    or lacks a revocation. So ``compromise``, ``retire_host`` and ``people`` fail after a revocation if only a later task
    publishes it. Set ``crl_directory`` and delete that task, or publish the CRL and repeat the command. If the controller
    cannot reach the URL, runs warn with ``unconfirmed-published-crl``; set ``http_proxy``, or accept that message.
