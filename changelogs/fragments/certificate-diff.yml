---
bugfixes:
  - >-
    With ``--diff``, a certificate's alternative names were missing, and check mode showed fields as added or removed that stay the same. The diff now
    shows only what changes. For a rotation, it compares the certificate in use with the new one, and omits the files ``*.next``.
