---
minor_changes:
  - issuer authority, signed_certificates, revoked_certificates - ``offline`` declares a CA whose host or key is usually absent.
    Its CRL lasts a year, ``rotate`` and ``status`` report when it is needed, and its absence fails neither ``rotate`` nor ``audit`` until something expires.
bugfixes:
  - rotate - an unreachable CA that has nothing due no longer fails the hosts that it has certified.
