---
release_summary: >-
  A key is destroyed only for a stated reason, a restored vault regains what a newer copy has, and a private CA can keep its root offline and
  distribute its roots and CRLs. The release adds support for more HSMs, TPMs, FIPS mode, SELinux, ansible-core 2.16, jobs in AWX and CI, and recovery
  agents on Windows; ``docs/reference/supported.md`` says how each was tested. To upgrade from 1.2.0, run ``vault`` (for a vault server) and then
  ``provision``; ``docs/how-to/upgrade.md`` lists the special cases.
