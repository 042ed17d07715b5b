# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How the runner of scheduled jobs ends a run: its processes, its locks, a full log disk and unexpected errors."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from rotation.job_place import RUNNER, ScheduledJob

NOT_WRITTEN, SKIPPED, UNUSABLE, TIMED_OUT, KILLED, INTERRUPTED = 74, 75, 78, 124, 137, 143
#: Like Ansible, it forks workers with their own sessions, which inherit the locks. The file "finish" lets it exit.
FORKING_PLAYBOOK = """#!{python} -IS
import os, shutil, sys, time
os.chdir({directory!r})
shutil.copy("numbers", os.environ["KEYOPS_JOB_STATISTICS"])
workers = []
for user in {users}:
    ready, notify = os.pipe()
    worker = os.fork()
    if not worker:
        os.setsid()
        if user:
            os.setuid(user)
        os.close(1), os.close(2), os.close(notify)
        time.sleep(600)
        os._exit(0)
    os.close(notify)
    os.read(ready, 1)
    workers.append(worker)
with open("pids", "w") as file:
    print(os.getpid(), *workers, file=file)
while not os.path.exists("finish"):
    time.sleep(0.02)
print("the last line", flush=True)
"""


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


class Process:
    """A process that the test's playbook has started. Its start time tells it from a later one with the same ID."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self._start_time = self._read_start_time()
        assert self._start_time is not None

    def _read_start_time(self) -> str | None:
        """Return the start time of the running process with this ID. Not every build of Python has pidfd_open."""
        try:
            fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        except FileNotFoundError, ProcessLookupError:
            return None
        state = fields[0]
        return None if state in "ZX" else fields[19]

    def has_exited(self) -> bool:
        return self._read_start_time() != self._start_time

    def kill(self) -> None:
        if not self.has_exited():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)
        wait_until(self.has_exited)


class ForkingJob(ScheduledJob):
    """A job whose first run waits, and has workers."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.processes: list[Process] = []

    def begin(self, timeout: int = 600, may_kill_others: bool = True) -> subprocess.Popen:
        """Start a run, and fill ``processes`` with its playbook and workers. Later runs succeed at once.

        Without ``may_kill_others``, the first worker belongs to another user, whom the runner may not signal.
        """
        playbook = self.folder / "forking"
        users = [None] if may_kill_others else [65534, None]
        playbook.write_text(FORKING_PLAYBOOK.format(python=sys.executable, directory=str(self.folder), users=users))
        playbook.chmod(0o700)
        configuration = self.folder / "forking.json"
        options = {**json.loads(self.read("job.json")), "ansible_playbook": str(playbook), "timeout": timeout}
        configuration.write_text(json.dumps(options))

        prefix = [] if may_kill_others else ["setpriv", "--bounding-set=-kill", "--inh-caps=-kill"]
        runner = subprocess.Popen([*prefix, sys.executable, "-IB", RUNNER, "--now", configuration])
        wait_until(lambda: (self.folder / "pids").exists() and self.read("pids").endswith("\n"))
        self.processes = [Process(int(pid)) for pid in self.read("pids").split()]
        return runner


@pytest.fixture(name="job")
def _job(tmp_path: Path) -> Iterator[ForkingJob]:
    job = ForkingJob(tmp_path)
    yield job
    for process in job.processes:
        process.kill()


def assert_reported(job: ScheduledJob, reason: str, status: int) -> None:
    assert job.read("told") == f"{reason} {status}\n"
    assert f'keyops_job_last_exit_status{{name="job"}} {status}\n' in job.read("metrics/keyops_job.prom")


def test_the_workers_of_a_killed_playbook_are_ended(job: ForkingJob) -> None:
    runner = job.begin()
    playbook, worker = job.processes
    playbook.kill()
    assert runner.wait() == KILLED
    assert worker.has_exited()
    assert_reported(job, "failed", KILLED)
    assert job.run() == (0, "")


def test_repeated_sigterms_end_all_processes_and_keep_the_status(job: ForkingJob) -> None:
    runner = job.begin()
    while not (job.folder / "told").exists() and runner.poll() is None:
        runner.terminate()
        time.sleep(0.01)
    assert runner.wait() == INTERRUPTED
    assert all(process.has_exited() for process in job.processes)
    assert_reported(job, "interrupted", INTERRUPTED)


def test_the_time_limit_ends_all_processes(job: ForkingJob) -> None:
    assert job.begin(timeout=5).wait() == TIMED_OUT
    assert all(process.has_exited() for process in job.processes)
    assert_reported(job, "timeout", TIMED_OUT)


@pytest.mark.needs("root")
@pytest.mark.parametrize(("reason", "status"), [("interrupted", INTERRUPTED), ("timeout", TIMED_OUT)])
def test_a_step_of_another_user_changes_no_status(job: ForkingJob, reason: str, status: int) -> None:
    runner = job.begin(timeout=5 if status == TIMED_OUT else 600, may_kill_others=False)
    if status == INTERRUPTED:
        runner.terminate()
    assert runner.wait() == status
    _playbook, foreign_worker, own_worker = job.processes
    assert own_worker.has_exited() and not foreign_worker.has_exited()
    assert f"cannot end these processes of the run: {foreign_worker.pid}\n" in job.read("log/job/job.log")
    assert_reported(job, reason, status)
    assert job.run() == (0, "")


def test_an_ordinary_exit_ends_no_worker_and_blocks_no_run(job: ForkingJob) -> None:
    runner = job.begin()
    (job.folder / "finish").touch()
    assert runner.wait() == 0
    assert "the last line" in job.read("log/job/job.log").splitlines()[1]
    assert job.run() == (0, "")
    assert not job.processes[1].has_exited()


def test_only_the_playbook_keeps_the_lock_of_a_killed_runner(job: ForkingJob) -> None:
    runner = job.begin()
    playbook, worker = job.processes
    runner.kill()
    runner.wait()
    assert job.run()[0] == SKIPPED
    assert not (job.folder / "told").exists()

    (job.folder / "finish").touch()
    wait_until(playbook.has_exited)
    wait_until(lambda: "the last line" in job.read("log/job/job.log"))
    assert job.run() == (0, "")
    assert not worker.has_exited()


@pytest.mark.parametrize("is_runner_killed", [True, False])
def test_a_skip_after_the_limit_of_the_previous_run_fails(job: ForkingJob, is_runner_killed: bool) -> None:
    (job.folder / "state/job/expiry.json").write_text('{"web": {"/a": 5}}')
    (job.folder / "state/job/state.json").write_text('{"last_success": 7, "head": null}')
    runner = job.begin()
    if is_runner_killed:
        runner.kill()
        runner.wait()
    limit = float(job.read("state/job/lock"))
    assert 0 < limit - time.monotonic() <= 600
    (job.folder / "state/job/lock").write_text(str(limit - 600))

    status, message = job.run()

    assert status == TIMED_OUT and "after its time limit" in message
    assert_reported(job, "timeout", TIMED_OUT)
    for ending in ('key="/a"} 5', 'success_timestamp_seconds{name="job"} 7', 'skipped_runs_total{name="job"} 1'):
        assert f"{ending}\n" in job.read("metrics/keyops_job.prom")
    assert not job.processes[0].has_exited()
    runner.terminate()
    runner.wait()


def test_a_run_that_has_not_recorded_its_limit_yet_excludes_this_one(job: ForkingJob) -> None:
    with (job.folder / "state/job/lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert job.run()[0] == SKIPPED


@pytest.mark.parametrize(("target", "cause"), [("/dev/full", "No space left"), ("missing/log", "No such file")])
def test_an_unwritable_log_stops_neither_the_work_nor_the_report(job: ForkingJob, target: str, cause: str) -> None:
    (job.folder / "log/job/job.log").symlink_to(target)
    for name in ("playbook", "hook"):  # each stops at its first failed write, as Ansible does
        script = job.read(name).replace("#!/bin/sh\n", "#!/bin/sh\nset -e\nhead -c 300000 /dev/zero\n")
        (job.folder / name).write_text(script)

    status, message = job.run()

    assert status == NOT_WRITTEN and f"job.log cannot be written: {cause}" in message
    assert 'keys_archived{name="job"} 2\n' in job.read("metrics/keyops_job.prom")
    assert_reported(job, "metric", NOT_WRITTEN)


def test_a_full_log_hides_no_other_failure(tmp_path: Path) -> None:
    job = ScheduledJob(tmp_path, status=4)
    (tmp_path / "log/job/job.log").symlink_to("/dev/full")
    assert job.run()[0] == 4
    assert_reported(job, "failed", 4)


def test_a_lock_that_cannot_be_created_is_reported(job: ForkingJob) -> None:
    (job.folder / "state/job").rmdir()
    assert job.run()[0] == NOT_WRITTEN
    assert_reported(job, "metric", NOT_WRITTEN)


def test_an_unexpected_error_is_reported(job: ForkingJob) -> None:
    (job.folder / "job.json").write_text(json.dumps({**json.loads(job.read("job.json")), "variables": None}))
    status, message = job.run()
    assert status == UNUSABLE and "unexpected TypeError" in message
    assert_reported(job, "configuration", UNUSABLE)
