---
breaking_changes:
  - >-
    apply, rotate - a period such as ``30d`` in ``keyops_renew_before`` is an error before any change. It was ignored
    with a warning, so certificates were renewed later than intended. Set ``keyops_rotate_ahead`` instead. If the
    variable is your own, rename it.
