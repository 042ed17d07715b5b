---
minor_changes:
  - "keyops_keys - ``format: age`` manages an age identity file. Each identity is archived, rotated, recovered and removed as a key of its own.
    ``provision`` shows the recipient and sets the fact ``keyops_age_recipients``; ``key_archive`` returns ``recipients``."
