---
minor_changes:
  - schedule - a host whose step stays silent for a tenth of the job's ``timeout`` is unreachable, and the others continue. ``keyops_step_timeout`` sets
    another deadline, also for other runs. Run the role again to update installed jobs.
  - rotate - a scheduled job works in batches, so a run without time for all hosts still renews those that it reaches. The next one begins with the
    most urgent hosts and the remaining ones.
bugfixes:
  - schedule - a job that is terminated has a complete log, and names the hosts that had not answered. The failure hook's lists are grouped by cause
    before they are cut.
  - job_statistics callback - the file is no longer rewritten after every result.
  - rotate - a shared decryption key that is not archived is no longer replaced on one host when nothing is due on the other.
