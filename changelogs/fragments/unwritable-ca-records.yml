---
breaking_changes:
  - >-
    A CA that cannot write the default directory of its records issues no first certificate, because it could not revoke it
    (``unwritable-ca-records``). It still renews certificates, and the run then fails at its end. Set its option ``records`` to a writable directory.
