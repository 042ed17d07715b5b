---
minor_changes:
  - provision, rotate and archive roles - each LUKS2 volume in ``keyops_disks`` gets an archived recovery key, whose keyslot every run checks. The role
    prepare installs cryptsetup. The modules provisioned_keys and rotated_keys have the option ``disks``.
