---
minor_changes:
  - >-
    schedule role - the role warns if a job's ``on_calendar`` matches no future date.
bugfixes:
  - >-
    schedule role - after ``ansible-playbook`` had died of a signal, its workers kept the job's lock, and every later run was skipped without an alert. The
    runner now ends those processes, and an orphaned worker no longer holds the lock.
  - >-
    schedule role - if ``ansible-playbook`` dies of a signal, the exit status, the metric and ``KEYOPS_STATUS`` are all 128 plus the signal's number. The
    metric and the hook had a negative number, which differed from the exit status.
  - >-
    schedule role - a run that is skipped while the previous run is past its ``timeout`` now fails with status 124 and calls the failure hook. It exited with
    75, which systemd counts as a success, although no work was being done.
  - >-
    schedule role - a job exits with 124 at its ``timeout`` and with 143 on SIGTERM even if its user may not signal a local step under ``become``. It exited
    with 74, and left other processes running.
  - >-
    schedule role - a log that cannot be written no longer stops the playbook, the metrics or the failure hook. The job does its work and then fails with
    status 74. Unexpected errors of the runner also reach the metrics and the hook.
  - >-
    schedule role - the expiry metrics of a host that has left the inventory are dropped even while another host fails. The expiry metrics of a host that is
    unfinished or outside the job's ``--limit`` are now kept. Before, a successful run dropped them.
  - >-
    schedule role - when jobs change from systemd to cron, their timers are stopped and disabled. Only the unit files were removed.
