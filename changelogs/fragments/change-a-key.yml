---
minor_changes:
  - >-
    documentation - the how-to "Change a key" shows how to add a name, change a passphrase, and stop managing a key.
    Issuers, your own CA, CRLs, token devices, shared HSMs and the removal of keys have reference pages of their own.
  - rotate - warn of changed names, changed permissions and ``state=absent``, which only ``provision`` applies to a key that is not due.
  - provision, rotate - the error for a wrong passphrase says how to change one.
