---
minor_changes:
  - >-
    In a task's ``msg``, the closing summary and ``keyops_result.failed_keys``, each remedy and each further failure
    begins a line.
