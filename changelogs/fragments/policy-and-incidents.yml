---
minor_changes:
  - "compromise, audit - list the remaining keys of a person who has left (KL048). ``provision`` and ``archive`` warn when a key passes to another person."
  - "request, recover - warn of a destination that violates the policy."
breaking_changes:
  - "policy - a CA key that violates an enforced rule in ``usages.certificate_signing`` signs only renewals. Replace the key, or set ``enforce: false``."
  - "policy - ``agents`` and ``complete_handover`` refuse a change that takes a recovery group below the policy's minimum."
  - "policy - ``retire_host`` refuses ``destroy_unarchived`` if the policy requires archiving. Override the rule with ``archive: allowed`` for that run."
  - "audit - also audits the keys of the file and token CAs that the inventory names. Expect new findings."
  - "audit - fails by default while a declared key has a revoked certificate (KL049). Run ``rotate``."
  - "compromise - a departure is refused while it would revoke a server's certificate, also if the item has no ``reload``, ``restart`` or ``verify``."
  - "compromise, retire_host, private_key_info - a declared key in a directory that cannot be entered is an error, and no longer counts as absent."
bugfixes:
  - "provision, archive, rotate - the keys of a person who has left stay theirs when their items get another owner; their successors are discarded."
  - "compromise - tells hosts outside ``--limit`` from unreachable ones, and shortens long lists of hosts on the screen; the report names all."
