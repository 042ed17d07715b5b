---
bugfixes:
  - >-
    Request IDs, decision IDs, deposit digests and log heads are also written to a file (``id_file``), because ansible-core 2.22 may mask them.
  - >-
    schedule - a job that verifies the log keeps its head on ansible-core 2.22, and fails without one. Run the role again to update the runner.
  - escrow_deposit, deposit_verification - return the documented ``digest``.
