---
minor_changes:
  - "audit role - reports each copy of a key whose owner has left (KL048)."
  - "compromise playbook - a departure lists the person's keys that may still be on hosts, and those that have passed to another owner."
  - "provision and archive roles - warn when an existing key passes from one person to another."
bugfixes:
  - "provision, archive and rotate roles - the keys of a person who has left stay theirs when their items get another owner; their successors are discarded."
  - "compromise playbook - a departure is refused while it would revoke a server's certificate, also if the item has no ``reload``, ``restart`` or ``verify``."
