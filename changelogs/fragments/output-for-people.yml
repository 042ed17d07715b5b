---
minor_changes:
  - audit, status - the page starts with a verdict and the findings. It and ``status`` omit lines with nothing to report.
  - compromise, retire_host - the report gives the path of each CRL to publish.
  - plugins that only the roles and playbooks need start their short description with "Internal:". They keep working.
  - playbooks - the closing summary gives each failure's cause and remedy, as the filter ``run_summary`` does with ``explain=true``.
