---
breaking_changes:
  - >-
    A CA whose option ``records`` is a relative path signs no first CRL there (``relative-ca-records``), because a run from another directory started
    new records and forgot all revocations. Give the absolute path.
