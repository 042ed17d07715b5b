# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run one scheduled job, or test one whose configuration is on standard input.

    python3 -IB .../keyops_job [--now] /etc/keyops/schedule/NAME.json
    python3 -IB .../keyops_job --check USER /etc/keyops/schedule

A run takes the job's lock, and runs the playbook for a limited time with the environment file's variables. It leaves a
log, a metric for Prometheus' node exporter, and the event log head for the next run. The statistics come from the
callback keyops.lifecycle.job_statistics and the head from the ID file, never from what the playbook prints.

A head is kept only from an event log that verified. An event log that has become shorter is a failure, even if the
playbook did not report one. The exit status is that of ansible-playbook, or one of the constants in these files.

This program must run on Python 3.9, with the standard library only.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import signal
import sys
import time
import traceback
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import TextIO

from job_apply import PLAYBOOK as APPLY_PLAYBOOK
from job_apply import has_used_apply, remember_apply, validate_apply
from job_check import check_job
from job_files import (
    NO_STATISTICS,
    SKIPPED,
    TIMED_OUT,
    UNUSABLE,
    Job,
    Problem,
    overwrite_in_place,
    read_json,
    write_atomically,
    write_log_line,
)
from job_history import discard_damaged_history, update_history
from job_keys import ExpiryTimes, format_counts, log_hosts, log_keys, read_expiry_times, update_expiry_times
from job_lock import locked
from job_log import Log, open_log
from job_metric import format_expiry_metrics, format_metrics
from job_processes import handle_sigterm, ignore_sigterm, kill_descendants
from job_run import CALLBACK, call_failure_hook, run_playbook
from job_secret_id import check_remaining_lifetime, renew_secret_id

EVENT_LOG_TRUNCATED = 65  # the event log no longer contains the head that the last run saw
NOT_WRITTEN = 74  # the state, the metrics or the log could not be written


@dataclass
class Run:
    """What is known about a run so far.

    Attributes:
        statistics: What the callback plugin has recorded.
        metrics: The values that the runner has measured itself.
        expiry_times: The expiry times after this run, or None if it has not updated them.
        uses_apply: Whether this run or an earlier one has called the role apply.
        problems: Everything that has gone wrong. The first problem decides the exit status.
    """

    start_time: float = field(default_factory=time.time)
    start_clock: float = field(default_factory=time.monotonic)
    statistics: dict = field(default_factory=dict)
    metrics: dict = field(default_factory=dict)
    expiry_times: ExpiryTimes | None = None
    uses_apply: bool = False
    problems: list[Problem] = field(default_factory=list)

    @property
    def status(self) -> int:
        """The exit status."""
        return self.problems[0].status if self.problems else 0

    @property
    def is_interrupted(self) -> bool:
        """Whether the runner has received SIGTERM."""
        return any(problem.reason == "interrupted" for problem in self.problems)

    @contextlib.contextmanager
    def recording_problems(self) -> Iterator[None]:
        """Record any exception of a step as a problem, so that the later steps still run."""
        try:
            yield
        except Exception as error:  # noqa: BLE001
            self.problems.append(convert_to_problem(error))


def convert_to_problem(error: Exception) -> Problem:
    """Return the problem that an exception means. The text of an unexpected one is left out, as it may be secret."""
    if isinstance(error, Problem):
        return error
    if isinstance(error, OSError):
        file = error.filename or "a file of the job"
        return Problem(NOT_WRITTEN, "metric", f"{file} cannot be written: {error.strerror}")
    origin = traceback.extract_tb(error.__traceback__)[-1]
    text = (
        f"unexpected {type(error).__name__} in {Path(origin.filename).name}, line {origin.lineno}; "
        "check the files in the job's state directory, and run the role schedule again"
    )
    return Problem(UNUSABLE, "configuration", text)


def validate_run(job: Job, status: int, statistics: dict, previous_head: dict | None) -> None:
    """Raise Problem unless a scheduled playbook succeeded and wrote statistics, and the event log was not rolled back.

    Args:
        status: The exit status of ansible-playbook.
        statistics: What the callback plugin recorded about the run.
        previous_head: The number and digest of the event log's last event, as an earlier run saw it.
    """
    if statistics.get("is_out_of_time"):
        count = len(statistics.get("unvisited_hosts", ()))
        text = f"{job.options['timeout']} seconds left no time for {count} host(s); raise the job's timeout or forks"
        raise Problem(TIMED_OUT, "timeout", text)
    if status:
        raise Problem(status, "failed", f"ansible-playbook exited with status {status}")
    if not statistics:
        text = f"the callback plugin {CALLBACK} wrote no statistics: check that ansible-playbook finds the collection"
        raise Problem(NO_STATISTICS, "statistics", text)
    if statistics.get("missed_verdicts"):
        text = f"ansible-playbook exited with 0 before a playbook had accounted for its hosts; see {job.log_file}"
        raise Problem(NO_STATISTICS, "statistics", text)

    head = get_event_log_head(statistics)
    if not head:
        if statistics.get("log") or job.options["playbook"] == "keyops.lifecycle.verify_log":
            text = (
                f"the run left no verified head of the event log, so truncation would go undetected; see {job.log_file}"
            )
            raise Problem(NO_STATISTICS, "statistics", text)
        return

    if previous_head:
        is_shorter = head["number"] < previous_head["number"]
        is_rewritten = head["number"] == previous_head["number"] and head != previous_head
        if is_shorter or is_rewritten:
            text = f"the event log no longer has event {previous_head['number']} as the last run saw it"
            raise Problem(EVENT_LOG_TRUNCATED, "log", text)


def get_event_log_head(statistics: dict) -> dict | None:
    """Return the number and digest of the audit log's latest event, from the statistics of a playbook run.

    The result is None if the run did not report such an event.
    """
    verification = statistics.get("log") or {}
    return verification.get("head")


def read_valid_statistics(job: Job, log: TextIO) -> dict:
    """Return the statistics of the playbook run. Malformed statistics are logged and count as empty."""
    try:
        return job.read_statistics()
    except Problem as problem:
        write_log_line(log, f"{problem}; ignoring the statistics")
        return {}


def run_and_validate(job: Job, run: Run, lock: int, log: Log) -> None:
    """Run the job's playbook, and save the job's state if the run has succeeded."""
    previous_head = job.read_state().get("head")
    discard_damaged_history(job, log)
    job.discard_statistics()
    try:
        with log.open_pipe() as output:
            status = run_playbook(job, previous_head, lock, output, log)
    finally:
        run.statistics = read_valid_statistics(job, log)
        run.uses_apply = bool(run.statistics.get("apply")) or has_used_apply(job, log)
    validate_run(job, status, run.statistics, previous_head)
    if run.uses_apply:
        validate_apply(job, run.statistics)

    head = get_event_log_head(run.statistics) or previous_head
    write_atomically(job.state_file, json.dumps({"last_success": round(run.start_time, 3), "head": head}))


def maintain_secret_id(job: Job, run: Run, log: TextIO) -> None:
    """Renew the job's AppRole secret ID if that is due. Raise Problem if it expires soon nevertheless."""
    renewal_state = renew_secret_id(job, log)
    if renewal_state.get("ends"):
        run.metrics["secret_id_end_timestamp_seconds"] = renewal_state["ends"]
        check_remaining_lifetime(job, renewal_state)


def run_locked(job: Job, run: Run, lock: int, log: Log) -> None:
    """Do the steps that need the job's lock. The later ones also follow a playbook that has failed."""
    write_log_line(log, f"{job.name} started")
    with run.recording_problems():
        run_and_validate(job, run, lock, log)
    has_succeeded = not run.problems

    if not run.is_interrupted:
        with run.recording_problems():
            maintain_secret_id(job, run, log)

    ignore_sigterm()  # the remaining steps are brief
    has_calls = run.uses_apply and job.options["playbook"] != APPLY_PLAYBOOK
    run.expiry_times = update_expiry_times(job, run.statistics, has_succeeded, has_calls, log)
    update_history(job, run.statistics, run.expiry_times, log)
    remember_apply(job, run.statistics)


def write_metrics(job: Job, run: Run, log: TextIO) -> None:
    """Write the metrics of a run. They repeat what earlier runs have saved, even if this run has not started."""
    state = {}
    with run.recording_problems():
        state = job.read_state()
    expiry_times = read_expiry_times(job, log) if run.expiry_times is None else run.expiry_times

    run_metrics = {**run.metrics, "last_exit_status": run.status}
    metrics = format_metrics(job, state, run_metrics, run.statistics) + format_expiry_metrics(job, expiry_times)
    overwrite_in_place(job.metric_file, metrics)


def report(job: Job, run: Run, log: Log) -> None:
    """Write the metrics and the end of the log, and call the failure hook. No step's failure stops the next step."""
    duration = round(time.monotonic() - run.start_clock, 3)
    run.metrics.update(last_run_timestamp_seconds=round(run.start_time, 3), last_duration_seconds=duration)

    with run.recording_problems():
        log_keys(run.statistics, log)
        log_hosts(run.statistics, log)
    if log.write_error:
        run.problems.append(Problem(NOT_WRITTEN, "metric", f"{job.log_file} cannot be written: {log.write_error}"))
    with run.recording_problems():
        write_metrics(job, run, log)
    with run.recording_problems():
        outcome = describe_problems(run) or "success"
        write_log_line(log, f"{job.name} finished after {duration} s, {format_counts(run.statistics)}; {outcome}")
    if run.problems:
        with run.recording_problems():
            call_failure_hook(job, run.problems[0], run.statistics, log)


def describe_problems(run: Run) -> str:
    """Return the messages of a run's problems in one line, each only once."""
    return "; ".join(dict.fromkeys(map(str, run.problems)))


def run_job(job: Job, has_jitter: bool) -> Run:
    """Run a job, and report its result however it ends. Only a skip within the previous run's limit is not reported."""
    run = Run()
    log = None
    with contextlib.ExitStack() as resources:
        with run.recording_problems():
            if has_jitter:
                time.sleep(random.uniform(0, job.options["jitter"]))  # noqa: S311
                run.start_time, run.start_clock = time.time(), time.monotonic()
            lock = resources.enter_context(locked(job))
            log = resources.enter_context(open_log(job))
            run_locked(job, run, lock, log)
        ignore_sigterm()

        if log is None:
            if run.status == SKIPPED:
                return run
            log = resources.enter_context(open_log(job, may_rotate=False))
        if run.is_interrupted:  # the signal may have come after the playbook's exit
            kill_descendants(log)
        report(job, run, log)
    return run


def check_job_from_stdin(user: str, config_dir: str) -> int:
    """Test whether the job whose configuration is on standard input can run, and return the exit status."""
    options = json.load(sys.stdin)
    try:
        warnings = check_job(options, user, config_dir)
    except Problem as problem:
        print(f"The job {options['name']} cannot run: {problem}.", file=sys.stderr)
        return problem.status
    for warning in warnings:
        print(f"The job {options['name']} may fail: {warning}.")
    return 0


def main(arguments: list[str]) -> int:
    """Run or test a scheduled job, and return the exit status.

    A successful run prints nothing. A failure prints one line on standard error, which cron sends as mail.
    """
    os.umask(0o077)
    signal.signal(signal.SIGTERM, handle_sigterm)
    try:
        if arguments[:1] == ["--check"]:
            return check_job_from_stdin(*arguments[1:])

        config_path = Path(arguments[-1] if arguments else "missing")
        job = Job(read_json(config_path, "the configuration"))
        run = run_job(job, has_jitter="--now" not in arguments)
    except (Problem, OSError) as error:  # there is no job to report on: this is a test, or it has no configuration
        run = Run(problems=[convert_to_problem(error)])

    if run.problems:
        # Standard error may be a file on the full disk. A buffered write would fail again at exit, with status 120.
        with contextlib.suppress(OSError):
            subject = arguments[-1] if arguments else "no configuration"
            message = f"keyops-job: {subject}: {describe_problems(run)}\n"
            os.write(sys.stderr.fileno(), message.encode(errors="backslashreplace"))
    return run.status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
