---
bugfixes:
  - playbooks - the closing summary and ``keyops_result`` group problems by cause before they cut the list, so a frequent problem no longer hides a rare one.
    Unreachable hosts come last, and take one line of the summary.
  - fleet_audit - with ``outcome_dir``, the first 100 ``findings`` are followed by one of each type that they lack.
