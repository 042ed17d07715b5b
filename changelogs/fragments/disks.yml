---
breaking_changes:
  - "compromise, audit - fail while a moved or cloned volume has the keyslot of a banned disk key. Remove that slot."
security_fixes:
  - "disk keys - re-encrypt a volume with ``cryptsetup reencrypt --key-slot N``. Without that option, an exposed disk key gets a slot for the new volume key."
bugfixes:
  - "disk keys - disks that take turns at one device all stay protected. Run ``provision`` with each one attached that ``status`` lists as withdrawn."
  - "disk keys - an absent or reformatted volume causes a warning until you retire it by UUID."
  - "disk keys - a keyslot is removed only if the vault is current and today's agents can recover the new disk key."
  - "disk keys - a suggested ``cryptsetup`` command compares the UUID first, so it cannot change another volume at the same device."
  - "disk keys - a credential is evaluated only to add or remove a keyslot, so an undefined one no longer stops the host's other keys."
  - "disk keys - damage anywhere in either copy of a LUKS2 header is reported, and check mode no longer repairs it."
  - "disk keys, key_archive - an agent's new certificate for the same key no longer forces a new disk key, or fails a key that its token cannot wrap again."
  - "agents - no longer fails in every run because of a disk key that was replaced, or whose host is retired."
