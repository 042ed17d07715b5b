---
bugfixes:
  - adopt - a decryption key whose certificate has expired is proposed for archiving only, so that it gets no successor.
  - apply - the CSR of a combined file goes to ``rotation_dir``, unless the item has ``request.path``, and an existing one moves there. haproxy
    did not start with a CSR in its directory of certificates.
  - apply - the search for a service's old certificate also works on a host on which IPv6 is off.
  - apply - ``--check`` fails, as the real run does, for an overdue key whose successor would wait for a certificate from you.
