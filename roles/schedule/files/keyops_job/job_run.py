# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a job's playbook with its own environment and a time limit, and call the failure hook.

Secrets are only in the playbook's environment, and not in arguments, files or the failure hook's environment. When a
run is terminated, none of its processes survives.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import pwd
import signal
import subprocess
import time
from pathlib import Path
from typing import TextIO

from job_files import UNUSABLE, Job, Problem, read_secrets, write_atomically, write_log_line
from job_keys import format_for_hook, list_failed_hosts, list_failed_keys
from job_secret_id import apply_renewed_secret_id

TIMED_OUT = 124

GRACE_PERIOD = 30  # seconds between SIGTERM and SIGKILL for a playbook
HOOK_TIMEOUT = 60  # seconds for the failure hook
PR_SET_CHILD_SUBREAPER = (
    36  # the prctl option that makes a process the parent of its orphaned descendants (PR_SET_CHILD_SUBREAPER)
)
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
CALLBACK = "keyops.lifecycle.job_statistics"


def build_base_environment(job: Job) -> dict[str, str]:
    """Return the minimal environment for every process of the job. It inherits nothing from cron or a shell."""
    user = pwd.getpwuid(os.geteuid())
    search_path = f"{Path(job.options['ansible_playbook']).parent}:{SYSTEM_PATH}"
    return {"PATH": search_path, "HOME": user.pw_dir, "USER": user.pw_name, "LOGNAME": user.pw_name, "LANG": "C.UTF-8"}


def run_playbook(job: Job, previous_head: dict | None, lock: int, log: TextIO) -> int:
    """Run a scheduled job's playbook, and return the exit status of ansible-playbook.

    Args:
        previous_head: The number and digest of the last log event that an earlier run saw. The event log must still
            contain that event.
        lock: The file descriptor of the job's lock, which the playbook inherits.

    Raises:
        Problem: The playbook cannot be started, or was terminated because of the job's time limit or SIGTERM.
    """
    secrets = apply_renewed_secret_id(job, read_secrets(job))
    variables = {**job.options["variables"]}
    variables["__keyops_scheduled"] = {
        "time_limit": job.options["timeout"],
        "start": time.monotonic(),
        "history_file": str(job.history_file.absolute()),
    }
    if previous_head:
        configured_heads = variables.get("keyops_expected_heads", [])
        variables["keyops_expected_heads"] = [*configured_heads, previous_head]
    write_atomically(job.variables_file, json.dumps(variables))
    for stale in (job.statistics_file, job.id_file):
        stale.unlink(missing_ok=True)

    environment = build_playbook_environment(job, secrets)
    command = build_playbook_command(job)

    # Daemonised processes stay descendants of this process, so that none of them outlives a terminated run.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    try:
        process = subprocess.Popen(  # noqa: S603
            command,
            env=environment,
            cwd=job.options["directory"] or "/",
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            pass_fds=(lock,),
        )
    except OSError as error:
        message = (
            f"{command[0]} cannot be started: {error.strerror}. Check keyops_schedule_ansible_playbook and the job's "
            "directory, and run the role schedule again"
        )
        raise Problem(UNUSABLE, "configuration", message) from None

    try:
        return process.wait(timeout=job.options["timeout"])
    except subprocess.TimeoutExpired:
        terminate_playbook(process)
        raise Problem(TIMED_OUT, "timeout", f"timed out after {job.options['timeout']} seconds") from None
    except Problem:  # from the handler of SIGTERM
        terminate_playbook(process)
        raise


def build_playbook_environment(job: Job, secrets: dict[str, str]) -> dict[str, str]:
    """Return the environment of ansible-playbook, with the job's secrets and with the statistics callback enabled."""
    environment = {**build_base_environment(job), **job.options["environment"], **secrets}
    environment["KEYOPS_ID_FILE"] = str(job.id_file)

    callbacks = [CALLBACK]
    if environment.get("ANSIBLE_CALLBACKS_ENABLED"):
        callbacks.insert(0, environment["ANSIBLE_CALLBACKS_ENABLED"])
    environment["ANSIBLE_CALLBACKS_ENABLED"] = ",".join(callbacks)
    environment["KEYOPS_JOB_STATISTICS"] = str(job.statistics_file)
    return environment


def build_playbook_command(job: Job) -> list[str]:
    """Return the ansible-playbook command line of a job."""
    command = [job.options["ansible_playbook"], "--extra-vars", f"@{job.variables_file}"]
    for inventory in job.options["inventory"]:
        command += ["--inventory", inventory]
    command.extend(job.options["arguments"])
    command.append(job.options["playbook"])
    return command


def terminate_playbook(process: subprocess.Popen) -> None:
    """Send SIGTERM to the playbook and wait for a grace period. Then kill all descendants of this process."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(timeout=GRACE_PERIOD)

    for _attempt in range(20):
        remaining = list_descendants(os.getpid())
        for pid in remaining:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        reap_children()
        if not remaining:
            return
        time.sleep(0.1)


def reap_children() -> None:
    """Collect the exit status of every child process that has exited, without blocking."""
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, _status = os.waitpid(-1, os.WNOHANG)
            if not pid:
                return


def list_descendants(ancestor: int) -> list[int]:
    """Return the IDs of a process's children, their children, and so on."""
    parents: dict[int, int] = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            # The process name in parentheses may contain anything. The state and the parent's ID follow the last ")".
            fields = path.read_text(errors="replace").rpartition(")")[2].split()
            parents[int(path.parent.name)] = int(fields[1])

    family = [ancestor]
    for member in family:  # this loop also visits the children that it appends
        family += [pid for pid, parent in parents.items() if parent == member]
    return family[1:]


def call_failure_hook(job: Job, problem: Problem, statistics: dict, log: TextIO) -> None:
    """Run the command that a scheduled job has configured for failures, if any.

    Its environment has the job's name, exit status and failure reason, the failed hosts and keys, and no secret.
    """
    if not job.options["failure_hook"]:
        return

    failure = {
        "KEYOPS_JOB": job.name,
        "KEYOPS_STATUS": str(problem.status),
        "KEYOPS_REASON": problem.reason,
        "KEYOPS_FAILED_HOSTS": format_for_hook(list_failed_hosts(statistics)),
        "KEYOPS_FAILED_KEYS": format_for_hook(list_failed_keys(statistics)),
    }
    try:
        completed = subprocess.run(  # noqa: S603
            job.options["failure_hook"],
            env={**build_base_environment(job), **failure},
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            timeout=HOOK_TIMEOUT,
            check=False,
        )
        write_log_line(log, f"the failure hook exited with status {completed.returncode}")
    except (OSError, subprocess.TimeoutExpired) as error:
        write_log_line(log, f"the failure hook failed: {type(error).__name__}")
