---
minor_changes:
  - >-
    rotated_keys - new module that rotates the due keys of a host in one task. The role ``rotate`` uses it, and ``keyops_rotation.outcomes`` has the
    result for each key.
  - key_services, provision, rotate - the new option ``verify`` checks which certificate a service serves before the old key is destroyed.
  - rotate, services - if a service rejects a signing key or its certificate, the previous ones are restored and the run fails. The next run orders nothing.
  - rotate - a missing key whose certificate or CSR exists fails the run, and any other missing key causes a warning.
  - rotate - a missing certificate is obtained, and a provisioned key that is due but not in ``keyops_keys`` causes a warning.
  - provision - warns of certificates that are due for renewal.
  - rotate - a certificate with a lifetime under ten days is due after half of it. The expiry of its chain counts too.
  - modules start faster on hosts, which now compile each of Ansible's own files only once per call.
bugfixes:
  - >-
    provision, rotate - a problem with one key no longer stops the host's other keys. Unusable issuers, directories and task files are found before a
    key is generated.
  - provision - with ``rotation_dir``, a new combined file reaches its directory only together with its certificate.
  - rotate, services - a service that a restart left down fails every later run until it is running, instead of counting as stopped.
  - rotate - a run that another run has overtaken leaves the key to that run, instead of reporting it as lost.
  - rotate - a new certificate in a combined file no longer makes its key count as younger.
  - rotate - a shared decryption key is not split after the other host has replaced its copy.
  - compromise - a successor from before the ban is not used, and a copy is reported as replaced only after its services have the new key.
