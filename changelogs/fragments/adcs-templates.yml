---
minor_changes:
  - people - warn once if new certificates name neither a CRL nor an OCSP responder, or last less than 180 days.
  - issuer adcs - a denial has the CA's status code, and a remedy if the key is too small or the account may not enrol.
bugfixes:
  - people - changing or removing one entry keeps the other keys of an unfinished delivery, with their certificates and pending requests.
  - issuer adcs - a request whose certificate was revoked is final, and no longer waits for approval.
  - key_certificate, provision, rotate, people - a mail certificate without dataEncipherment or nonRepudiation causes no warning.
