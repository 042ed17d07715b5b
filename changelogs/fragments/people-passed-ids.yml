---
breaking_changes:
  - >-
    people - a row that keeps none of its addresses and no word of its name is not applied, because its ``id`` may
    have passed to another person, who could then get the former one's keys. Give a new person a new ``id``. If it is
    the same person, run once with ``keyops_people_confirm``.
