---
minor_changes:
  - >-
    status, audit - Report when delivered certificates expire, including those that earlier releases have delivered through ``keyops_exports``.
    The audit has the new findings KL059 (medium) for such a certificate and KL060 (low) for a person's file or page that was not taken, and two new metrics.
  - report - The page lists people and recoveries, and groups like findings.
