---
minor_changes:
  - >-
    schedule role - the alerting rules for Prometheus are shipped as ``examples/prometheus/keyops.rules.yml``.
bugfixes:
  - >-
    schedule role - none of the manual's alerting rules fired while the controller was down, although the manual promised that. If you have copied those
    rules, add ``KeyopsMetricsAreMissing`` and ``KeyopsJobHasVanished`` from ``examples/prometheus/keyops.rules.yml``.
