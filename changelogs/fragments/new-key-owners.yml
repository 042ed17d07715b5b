---
security_fixes:
  - >-
    A changed ``key_owner`` archived and certified the former owner's key for the new owner, who could then request it. Earlier runs warned that the key
    ``passes from`` one to the other. To find such keys, compare the key IDs that ``key_archive_info`` returns for the two owners, and rotate those in both
    lists.
breaking_changes:
  - >-
    A key does not pass to another person when its item names a new ``key_owner``; the run fails for that key. For another person, run ``rotate`` with the
    printed key ID. For the same person or service under a new name, set the item's new option ``former_owner``. Old keys stay in their owner's history.
    That also applies if the item had no ``key_owner`` in between.
