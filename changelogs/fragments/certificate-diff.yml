---
bugfixes:
  - >-
    With ``--diff``, a certificate's alternative names were missing, and check mode showed fields as added or removed that stay the same. The diff now
    shows only what changes.
