---
minor_changes:
  - >-
    apply, rotate - ``keyops_renew_before`` renews each certificate that was installed before the given time, with the same key and the usual rollback.
    You no longer need to move a certificate away to renew it. The module ``rotated_keys`` has the option ``renew_before``.
