---
bugfixes:
  - "disk keys - disks that take turns at one device all stay protected. An absent or reformatted one causes a warning until you retire it by UUID."
  - "disk keys - a disk that ``status`` lists as withdrawn because another took its device is protected again after one run with it attached."
  - "compromise and audit playbooks - they fail while a moved or cloned volume has the keyslot of a banned disk key."
  - disk_keys, compromise - a suggested ``cryptsetup`` command compares the UUID first, so it cannot change another volume at the same device.
