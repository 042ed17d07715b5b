# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test whether a job can run before it is scheduled: as its user and with its environment, but without doing its work.

1. Read the secrets as the user who reads them later: root for systemd, and otherwise the job's user.
2. Switch this process to the job's user, permanently.
3. Check that this user can use the files, the directories and the failure hook.
4. Check that ansible-playbook finds the job's playbook and its dependencies, with the job's arguments and inventories.
5. Check that the inventory's vault accepts the login of the job's duty, and that the callback plugin writes statistics.
6. In the same run, check that the job can read the recovery agents, the policy and the roles that its playbook needs.

A failure raises a Problem that names the cause and the remedy. The test leaves nothing but a failed run's output, in
the job's log.
"""

from __future__ import annotations

import json
import os
import pwd
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from job_files import UNUSABLE, Job, Problem, read_environment_file, read_secrets, write_log_line
from job_lock import locked
from job_log import open_log
from job_run import CALLBACK, build_base_environment, run_playbook
from job_secret_id import apply_renewed_secret_id

#: The time limit in seconds for each of the two test runs.
TRIAL_TIMEOUT = 300
#: A message quotes at most this many errors of the job's inputs.
MAX_LISTED_CAUSES = 3
#: The duty whose login a playbook uses, if it is not the archiver. The job's variable keyops_duty overrides it.
DUTIES = {
    "keyops.lifecycle.audit": "auditor",
    "keyops.lifecycle.status": "auditor",
    "keyops.lifecycle.verify_log": "auditor",
    "keyops.lifecycle.agents": "migrator",
    "keyops.lifecycle.deposit": "migrator",
}
#: The remedy if the collection is not found.
COLLECTION_REMEDY = "correct the name, or add environment: {ANSIBLE_COLLECTIONS_PATH: DIRECTORY} to the job"
#: Ansible's report of an error. Group 1 is a plain message with its remedy, and group 2 a task's message in JSON.
_ANSIBLE_ERROR = re.compile(
    r"^(?:\[ERROR\]: |ERROR! )(.+(?:\n *Remedy: .+)?)|^fatal: .*?\"msg\": (\"(?:[^\"\\]|\\.)*\")", re.MULTILINE
)


def check_job(options: dict, user: str, config_dir: str) -> list[str]:
    """Raise Problem unless a job with this configuration can run as this user. This process becomes that user.

    Args:
        options: The job's future configuration.
        config_dir: The directory in which that configuration will be stored.

    Returns:
        Warnings of what the job cannot read, but needs only for some hosts or in some runs.
    """
    job = Job(options)
    environment_file = job.options["environment_file"]
    secrets = None
    if environment_file and job.options["credential"]:
        secrets = read_environment_file(Path(environment_file), False)  # 1

    switch_user(user)  # 2

    inaccessible = list(find_inaccessible_paths(job, config_dir))  # 3
    if inaccessible:
        raise build_configuration_problem(
            f"{user} cannot use {', '.join(inaccessible)}: correct the path, or give {user} access"
        )

    if secrets is None:
        secrets = read_secrets(job)
    environment = {**job.options["environment"], **apply_renewed_secret_id(job, secrets)}
    duty = DUTIES.get(options["playbook"], "archiver")
    with tempfile.TemporaryDirectory(dir=job.directory) as state_dir:
        trial_options = {
            **options,
            "environment": environment,
            "variables": {"keyops_duty": duty, **options["variables"]},
            "environment_file": "",
            "credential": False,
            "state_dir": state_dir,
            "timeout": min(options["timeout"], TRIAL_TIMEOUT),
        }
        run_trial(job, trial_options, options["playbook"], "--syntax-check")  # 4
        report_file = Path(state_dir, "report.json")
        request = json.dumps({"__keyops_job": {"playbook": options["playbook"], "report": str(report_file)}})
        statistics = run_trial(job, trial_options, "keyops.lifecycle.check_vault", "--check", "-e", request)  # 5
        if not statistics:
            raise build_configuration_problem(
                f"the callback plugin {CALLBACK} wrote no statistics: {COLLECTION_REMEDY}"
            )
        return check_report(report_file, job, user)  # 6


def check_report(report_file: Path, job: Job, user: str) -> list[str]:
    """Raise Problem if the test run has found that the job cannot read what it needs, and return its warnings."""
    if not report_file.exists():  # the job's --tags skip that task
        return []
    report = json.loads(report_file.read_text(encoding="utf-8"))
    if report["obstacles"]:
        raise build_configuration_problem(describe_unreadable(report["obstacles"], job, user))
    if report["warnings"]:
        causes = describe_unreadable(report["warnings"], job, user)
        return [f"{causes}. If a later task deploys those files, you can ignore this warning"]
    return []


def describe_unreadable(causes: list[str], job: Job, user: str) -> str:
    """Return the first causes for which a job cannot read its inputs, and the remedy."""
    sentences = [cause.rstrip(".") for cause in causes[:MAX_LISTED_CAUSES]]
    if len(causes) > MAX_LISTED_CAUSES:
        sentences.append(f"There are {len(causes) - MAX_LISTED_CAUSES} more such errors")
    sentences.append(
        f"The job runs as {user} in {job.options['directory'] or '/'}. If the playbook works when you run it, set the "
        f"job's directory to the one in which you do that, and give {user} read access to those files"
    )
    return ". ".join(sentences)


def build_configuration_problem(text: str) -> Problem:
    """Return the exception which reports that a scheduled job cannot run with its configuration."""
    return Problem(UNUSABLE, "configuration", text)


def switch_user(user: str) -> None:
    """Switch this process to this user and the user's groups, permanently."""
    try:
        account = pwd.getpwnam(user)
        if os.geteuid() != account.pw_uid:
            os.initgroups(user, account.pw_gid)
            os.setgid(account.pw_gid)
            os.setuid(account.pw_uid)
    except KeyError:
        raise build_configuration_problem(
            f"there is no user {user}: create the account, or choose another user"
        ) from None
    except PermissionError:
        raise build_configuration_problem(f"only root can test a job of {user}: run the role as root") from None


def find_inaccessible_paths(job: Job, config_dir: str) -> Iterator[str]:
    """Yield each file, directory or on-failure command that a scheduled job needs but the current user cannot use."""
    needed_access = {
        job.directory: os.W_OK | os.X_OK,
        job.log_file.parent: os.W_OK | os.X_OK,
        job.metric_file: os.W_OK,
        Path(config_dir): os.X_OK,
        Path(__file__).parent: os.R_OK | os.X_OK,
    }
    for inventory in job.options["inventory"]:
        needed_access[Path(inventory)] = os.R_OK
    if job.options["directory"]:
        needed_access[Path(job.options["directory"])] = os.R_OK | os.X_OK

    for path, mode in needed_access.items():
        if not os.access(path, mode):
            yield str(path)

    hook = job.options["failure_hook"]
    if hook and not shutil.which(hook[0], path=build_base_environment(job)["PATH"]):
        yield f"the failure hook {hook[0]}"


def run_trial(job: Job, options: dict, playbook: str, *more_arguments: str) -> dict:
    """Test-run a playbook as a scheduled job would, and return the statistics that the callback plugin recorded.

    Args:
        options: The job configuration to use for the test run.
        more_arguments: Further arguments for ansible-playbook, such as ``--syntax-check``.

    Raises:
        Problem: The playbook failed. Its output has been appended to the job's log.
    """
    arguments = [*options["arguments"], *more_arguments]
    trial = Job({**options, "playbook": playbook, "arguments": arguments})
    trial.directory.mkdir(exist_ok=True)
    trial.discard_statistics()

    output_path = trial.directory / "output"
    with output_path.open("w+", encoding="utf-8", errors="replace") as output, locked(trial) as lock:
        status = run_playbook(trial, None, lock, output.fileno(), output)
        if not status:
            return trial.read_statistics()
        output.seek(0)
        text = output.read()

    with open_log(job) as log:
        write_log_line(log, f"{job.name} failed its test run:\n{text}")
    raise build_configuration_problem(
        f"{playbook}: {explain_playbook_failure(text, status)}. The full output is in {job.log_file}"
    )


def explain_playbook_failure(output: str, status: int) -> str:
    """Extract the error message from the output of ansible-playbook, and add a remedy if something was not found."""
    match = _ANSIBLE_ERROR.search(output)
    if not match:
        return f"ansible-playbook exited with status {status}"

    message = match[1] or str(json.loads(match[2]))
    message = message[:500].rstrip(".")
    # Ansible reports this only as text. The wording selects a hint, and affects nothing else.
    if "could not be found" in message or "couldn't resolve" in message or "was not found" in message:
        return f"{message}; {COLLECTION_REMEDY}"
    return message
