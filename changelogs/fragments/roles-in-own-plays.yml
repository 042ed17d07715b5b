---
bugfixes:
  - provision, rotate - each call of the role asks the CAs again. A repeated play could get the CRL of its first run, so that a server accepted a
    revoked client.
  - rotate - with ``any_errors_fatal`` or ``max_fail_percentage``, a host that is down no longer ends the play between another host's switch and its handlers.
  - provision, certify, rotate - an issuer's tasks run after the certificates of the host's earlier issuers are installed, as in 1.3.0.
  - provision, certify, rotate - with DNS-01, a host orders only after the previous one is validated, as in 1.3.0, so hosts with the same names reuse
    authorizations.
  - roles - ``omit`` in ``module_defaults`` works again before ansible-core 2.19.
  - roles and modules - with a JSON callback, progress lines go to standard error. The notice that a CA has failed is now a warning.
