---
minor_changes:
  - audit - writes ``junit.xml``, with one test case for each finding, for GitLab and Jenkins. The filter ``audit_report`` has the form ``junit``.
