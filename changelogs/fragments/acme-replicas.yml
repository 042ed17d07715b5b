---
bugfixes:
  - ACME issuer - an order, authorization or certificate that the CA briefly reports as missing is read again, instead of being ordered again.
