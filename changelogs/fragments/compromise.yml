---
major_changes:
  - compromise - this new playbook bans stolen keys, replaces their copies, revokes their certificates and reports what is left.
  - retire_host - this new playbook confirms a host's archives, revokes its certificates, and removes its keys and state.
minor_changes:
  - provision, rotate - the vault notes the certificates of all keys. Run ``provision`` once after the upgrade.
  - provision, audit - a key that a rotation replaced and that has come back is reported (KL044).
