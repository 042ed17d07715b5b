---
bugfixes:
  - >-
    retire_host - keep and name the keys of CAs, and leave their certificates valid. The playbook destroyed the only key of a CA that was still in use.
    To end a CA with its host, set ``destroy_unarchived`` in its item.
  - >-
    rotate, key_rotation - keep the old key of a CA unless it is banned, because no other key can revoke its certificates. If its token cannot keep it,
    the switch is refused beforehand, with the steps for a second label.
  - rotate - do not discard a key that only has the name of a successor.
