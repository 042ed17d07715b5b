---
minor_changes:
  - >-
    apply role - with ``keyops_apply_recover=true``, a call first completes the approved recovery requests for its own items, with their passphrase, owner and
    mode. This recovers the keys of roles that the inventory does not describe, also on a reinstalled host.
  - >-
    request, restore_host - for a lost key that has no item in the inventory, the playbooks print a ``request`` command with the key's path in
    ``keyops_request_places``. The playbooks ``request``, ``restore_host``, ``status``, ``agents``, ``recover`` and ``compromise`` advise you to finish with
    the play that declares the key.
