---
security_fixes:
  - >-
    people - a disabled account got keys if the list's column for the status or the last day was not mapped. To find
    out whether that has happened, map the column and run with ``--check --diff``, which shows who would leave.
breaking_changes:
  - >-
    people, validate - a row gets no keys, and fails the run, if an unmapped column such as ``Enabled`` or ``Last day
    of work`` may show a departure. If earlier runs warned that a column "is not read", map it in
    ``keyops_people_columns``, or decline it with ``enabled: []`` or ``left: []``.
