---
minor_changes:
  - >-
    apply role - with ``keyops_apply_recover=true``, a call first completes the approved recovery requests for its own items, with their
    passphrase, owner and mode. This recovers the keys of roles that the inventory does not describe, also on a reinstalled host.
  - >-
    request and restore_host playbooks - for lost keys that have no item in the inventory, print the ``request`` command with
    ``keyops_request_places``. They and the playbooks ``status``, ``recover`` and ``compromise`` advise finishing with the play that declares the key.
