---
minor_changes:
  - >-
    people, status - far fewer requests to a vault server. Run the playbook ``vault`` again, which lets the archiver list ``freezes/`` and
    ``destroyed/``; until then, each key is looked up by itself.
bugfixes:
  - people - a repeated order for a device also covers the keys of a former owner who was named after its first run.
