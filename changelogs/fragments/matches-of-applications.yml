---
bugfixes:
  - >-
    recover, restore_host - a directory that recovery creates for a key that ``match`` selects now gets the item's ``owner`` and ``group``, so that the
    application can write in it.
