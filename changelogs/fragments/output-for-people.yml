---
minor_changes:
  - audit, status - the page starts with a verdict and the findings. It and ``status`` omit lines with nothing to report.
  - plugins that only the roles and playbooks need start their short description with "Internal:". They keep working.
