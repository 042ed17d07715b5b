---
bugfixes:
  - key_archive, provision, rotate - declaring a copy of an archived key no longer lets a later run generate a new key in place of the lost original.
