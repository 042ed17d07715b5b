---
bugfixes:
  - A call of the role ``apply`` with its own list no longer warns of keys that an item or a pattern in the inventory covers.
  - A directory that recovery creates for a key that ``match`` selects now gets the item's ``owner`` and ``group``, so that the application can write in it.
