---
minor_changes:
  - people playbook - sets the job artifact ``keyops_result``, with the totals and each person's problem.
