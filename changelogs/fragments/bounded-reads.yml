---
bugfixes:
  - >-
    audit, fleet_report - reading a small file reserved memory for the largest allowed one, which is 2 GiB for ``audit.json``. No report was written
    on a controller with less memory. Files are now read in chunks.
  - >-
    all modules - a task that ran out of memory on the controller failed with an empty message. It now names the cause, as do hosts and
    ``keyops-agent``.
