---
minor_changes:
  - compromise, retire_host, people - a CA that the inventory still declares revokes its certificates, even if it is no longer an issuer.
  - people - warns before the help desk's certificate expires, of waiting pages for its former key, and of delivered keys that a restored vault lacks.
  - people - notes have the format ``keyops-person/2``, which 1.4.0 cannot read. Upgrade all controllers of a vault before one of them runs ``people``.
bugfixes:
  - people - a lost device also ends the person's keys from before the list, including those of ``former_owners``.
  - people - never revokes the certificate of a server or a CA, or a key of another owner that a person's note names.
  - people - departures and orders revoke even if no file can be delivered, or the station is down.
  - people - a repeated order that has finished says so.
  - people, status - a revocation whose CRL the CA withholds stays open until the CRL lists it.
  - people - an entry that is added while a delivery waits for its CA joins that delivery.
  - people - ``--check`` predicts a policy's refusal of the CA's key, and no longer fails after a recovery request has expired.
  - rotate - ``--check`` no longer fails for a CA whose missing certificate the run would obtain.
  - people - a person whose notes are all damaged no longer stops every run.
  - people - an undelivered key whose receipt a killed run has not written no longer blocks its person.
