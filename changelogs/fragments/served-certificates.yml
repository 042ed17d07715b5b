---
breaking_changes:
  - >-
    ``verify`` is repeated in every run until it has passed for the installed certificate, so a service that never served it is noticed. The first run after
    the upgrade checks each key with ``verify`` once, without a reload, and fails if the check does. A first certificate may stay unserved for a day.
    Configure the service to use the certificate, or correct ``verify``.
  - >-
    After the reload of a TLS server without ``verify``, the host connects to that service's own TCP sockets. If the old certificate is still served, the run
    fails and keeps the old key. Fix or restart the service, or set ``verify`` to ``false``.
  - >-
    ``compromise`` no longer takes an unchecked reload as proof that a TLS server has dropped a stolen key. Restart the service, give its item ``verify``, or
    set ``verify`` to ``false``. Until then, the status and the audit list the incident as unfinished.
  - >-
    If the item of a stolen TLS server key names no service, replacing the file no longer closes the incident, because a server may have the key in memory.
    Give the item ``restart``, ``reload`` or ``verify``. If you have restarted the server yourself, set ``verify`` to ``false``.
  - >-
    If all services of a rotated key are stopped, its old key stays until they have run with the new one, so that it can be restored. Nothing has to be done.
bugfixes:
  - The summary names a key for which the run has only completed a pending reload.
  - Without ``server_name``, ``verify`` asked only for the certificate's first name, and failed for a server that knows only another one. It now tries each.
