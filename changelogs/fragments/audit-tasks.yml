---
minor_changes:
  - >-
    audit playbook - a host takes one task instead of seven, unless a host has tokens or ``keyops_audit_fix``. The roles ``audit`` and ``report`` also take
    fewer tasks in your own play. A host with a wrong value in one of the audit's variables still fails, and its finding KL026 now names the variable.
