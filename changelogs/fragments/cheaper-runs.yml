---
minor_changes:
  - all modules - over SSH, the steps of a task share one process on the host, which saves time there and on the controller.
    ``keyops_reuse_process=false`` starts Python for each step instead.
  - vault - requests to a vault server take less CPU time, and ``provision`` and ``rotate`` wait for fewer of them in sequence.
