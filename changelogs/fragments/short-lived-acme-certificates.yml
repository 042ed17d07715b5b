---
bugfixes:
  - provision and rotate - there is no warning if a CA omits a common name that the certificate has as an alternative DNS name, as Let's Encrypt's profiles
    ``tlsserver`` and ``shortlived`` do.
  - rotate - an ACME order still names the certificate that it replaces after a rate limit, or if renewal information was unavailable. The manual says how
    often to run for ``shortlived``.
  - schedule - the example alert for certificates always fired for six-day certificates. If you have copied it, copy the two new rules.
