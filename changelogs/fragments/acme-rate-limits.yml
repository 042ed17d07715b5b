---
bugfixes:
  - >-
    ACME issuer, acme_certificates - if two keys had the same names, the renewal for the second key lost its exemption from the rate limits of Let's Encrypt.
    The order for each key now names the certificate that it replaces.
  - >-
    ACME issuer, acme_order, acme_certificates - a delay that the CA demands after an order without ``replaces`` no longer holds back renewals for the same
    names.
  - >-
    ACME issuer - the CA's ``Retry-After`` is now also obeyed on HTTP 500, and for renewal information (RFC 9773), which the controller keeps for at most a
    day.
