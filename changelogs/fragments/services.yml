---
major_changes:
  - >-
    keyops_keys - ``reload`` and ``restart`` name the services to tell when a key or certificate changes. A key can live in a combined PEM file or a
    PKCS#12 keystore. ``leaf``, ``chain`` and ``fullchain`` keep copies current, ``rotation_dir`` takes old and next files, and ``reuse_key`` renews
    a certificate for the same key. The role ``services`` and the module ``key_services`` are new.
minor_changes:
  - provision - an existing key whose certificate agrees with its declared usage is kept as it is.
  - certify - a TLS certificate may have keyEncipherment or keyAgreement in addition to digitalSignature.
  - certify - a certificate follows changed extended key usages, and a replaced certificate is kept. ``rotate`` carries out a change of issuer.
bugfixes:
  - certify - a valid certificate of another program's key is no longer replaced because its names differ from the CSR.
  - provision, recover - ``keyops_rotation_notify`` also runs when these change a key or certificate.
  - rotate - a decryption key that several hosts share is no longer split, unless its item has ``split_shared``.
  - rotate - a key file that also holds its certificate no longer loses it.
  - A directory that is created for a key can be traversed by the key's owner and group under any umask.
  - An unforeseen file system error names its path and cause.
