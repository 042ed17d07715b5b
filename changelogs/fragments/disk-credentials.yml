---
bugfixes:
  - keyops_disks - a credential is evaluated only to add or remove a keyslot, so an undefined one no longer stops the host's other keys.
  - disk_keys, key_archive - an agent's new certificate for the same key no longer forces a new disk key, or fails a key that its token does not wrap again.
  - disk_keys - damage anywhere in either copy of a LUKS2 header is reported, and check mode no longer repairs it.
  - Manual - re-encryption is shown with ``--key-slot``, without which an exposed disk key gets a slot for the new volume key.
