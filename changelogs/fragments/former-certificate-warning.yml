---
minor_changes:
  - >-
    people - if a new certificate is not added to the address book, the warning now states whether the person's former certificate stays published. The former
    certificate can stay after an upgrade from 1.4.0 if the issuer ``tasks`` certifies some of the keys. To prevent that, list that CA's root in
    ``keyops_trusted_roots`` before the upgrade.
