---
bugfixes:
  - >-
    all modules - an algorithm that FIPS mode refuses is reported for one key or file, with an alternative, and no
    longer as an internal error, a damaged key or a wrong passphrase. The class is ``AlgorithmUnavailable`` for a key,
    and ``DataUnsupported`` for data.
  - >-
    audit, compromise - an age identity or WireGuard key no longer ends the search of a host in FIPS mode. It is named
    as not identified, and keeps an incident open if a stolen key has its algorithm.
  - data_recovery - S/MIME messages and EFS files with RSA PKCS#1 v1.5 are decrypted where FIPS mode permits that.
