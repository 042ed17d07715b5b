---
bugfixes:
  - vault servers - a listing that an OpenBao policy limits with ``pagination_limit`` is read to its end. Keys and bans after the first page were missed.
  - status, audit - a sealed key or share that was overwritten on a vault server counts as missing, and ``archive`` seals its key again.
  - status, audit - an archived key whose record was deleted from the vault is the finding KL066. Both reports passed without listing that key.
breaking_changes:
  - >-
    status, audit - both fail if the vault was created anew at an address where this controller has seen another vault. If that was intended, run the
    playbook ``merge`` once with ``-e keyops_accept_new_vault=REASON``.
