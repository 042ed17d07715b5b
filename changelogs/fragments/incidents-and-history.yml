---
minor_changes:
  - compromise playbook - a compromised host's current keys are banned before the vault's history is read, and the history is read once instead of four times.
  - recovery_request - the whole event log is no longer read once the playbook ``agents`` has run on the vault. Before that, it is read once instead of twice.
  - schedule role - the manual now runs ``verify_log`` daily, because each run reads the whole log. Consider changing an hourly job.
