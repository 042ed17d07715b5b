---
bugfixes:
  - retire_host - the certificate of a banned key is revoked with the reason ``keyCompromise`` instead of ``cessationOfOperation``.
