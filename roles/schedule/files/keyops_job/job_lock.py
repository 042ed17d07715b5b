# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep two runs of a job apart, with one lock for the runner and one for its playbook.

The runner holds a BSD lock (flock) on the file ``lock``, as the runners of all releases do. No other process gets its
descriptor. The playbook holds a POSIX lock (lockf) on ``playbook.lock``, which lasts even if the runner is killed. A
POSIX lock survives exec, but a forked process does not inherit it, so an orphaned worker holds neither lock.

During a run, ``lock`` contains the time at which the run exceeds its limit. That time is on the monotonic clock, which
all processes share until the next boot. No lock outlasts a boot.
"""

from __future__ import annotations

import contextlib
import fcntl
import time
from collections.abc import Iterator
from typing import BinaryIO

from job_files import SKIPPED, TIMED_OUT, Job, Problem


@contextlib.contextmanager
def locked(job: Job) -> Iterator[int]:
    """Hold the runner's lock, and yield the descriptor that the playbook must pass to ``take_playbook_lock``.

    Raises:
        Problem: The runner or the playbook of an earlier run is still active. This run is counted as skipped.
    """
    runner_path = job.directory / "lock"
    playbook_path = job.directory / "playbook.lock"
    with runner_path.open("a+b", buffering=0) as runner_lock, playbook_path.open("ab") as playbook_lock:
        try:
            fcntl.flock(runner_lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            take_playbook_lock(playbook_lock.fileno())
        except (BlockingIOError, PermissionError) as error:  # POSIX allows both for a lock that is taken
            with job.skipped_runs_file.open("ab") as skipped:
                skipped.write(b".")  # the file's size is the count, because appending needs no lock
            raise explain_skip(job, runner_lock) from error
        fcntl.lockf(playbook_lock, fcntl.LOCK_UN)

        runner_lock.truncate(0)
        runner_lock.write(f"{time.monotonic() + job.options['timeout']}\n".encode())
        try:
            yield playbook_lock.fileno()
        finally:
            with contextlib.suppress(BlockingIOError, PermissionError):  # a playbook that lives on keeps its limit
                take_playbook_lock(playbook_lock.fileno())
                runner_lock.truncate(0)


def take_playbook_lock(descriptor: int) -> None:
    """Take the playbook's lock for the calling process, without waiting."""
    fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def explain_skip(job: Job, runner_lock: BinaryIO) -> Problem:
    """Return the problem of a skipped run. It is a failure if the active run has exceeded its time limit."""
    runner_lock.seek(0)
    try:
        overdue_seconds = time.monotonic() - float(runner_lock.read())
    except ValueError:  # the active run has only just started, and has not recorded its limit yet
        overdue_seconds = 0

    if overdue_seconds <= 0:
        return Problem(SKIPPED, "skipped", "skipped, because the previous run is still in progress")
    text = (
        f"skipped, because the previous run is still active {overdue_seconds:.0f} seconds after its time limit; "
        f"end the ansible-playbook process that has {job.variables_file} in its arguments"
    )
    return Problem(TIMED_OUT, "timeout", text)
