# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the runs of a job that uses the role apply.

The user's own play has no verdict on its hosts. Ansible exits with 0 if that play matches no host, or rescues a
failure, although no certificate may have been renewed. A run without a host does not show that its play has the role,
so the job remembers that from its earlier runs.
"""

from __future__ import annotations

import json
from typing import TextIO

from job_files import FAILED, NO_STATISTICS, UNREACHABLE, Job, Problem, read_json, write_atomically, write_log_line

FORMAT = "keyops-job-apply/1"
PLAYBOOK = "keyops.lifecycle.apply"


def has_used_apply(job: Job, log: TextIO) -> bool:
    """Return whether an earlier run of the job's present playbook has called apply."""
    if job.options["playbook"] == PLAYBOOK:
        return True
    if not job.apply_file.exists():
        return False
    try:
        record = read_json(job.apply_file, "the file")
    except Problem as problem:
        write_log_line(log, f"{problem}; assuming that the job still uses the role apply")
        return True
    return record.get("format") != FORMAT or record.get("playbook") == job.options["playbook"]


def remember_apply(job: Job, statistics: dict) -> None:
    """Record that the job's playbook uses apply, if this run has called it."""
    if statistics.get("apply"):
        write_atomically(job.apply_file, json.dumps({"format": FORMAT, "playbook": job.options["playbook"]}))


def validate_apply(job: Job, statistics: dict) -> None:
    """Raise Problem unless apply has reached a host, and has failed nowhere. Ansible has exited with 0."""
    calls = statistics.get("apply")
    if not calls:
        text = (
            "the job uses the role apply, but this run has not called it on any host, so no certificate was renewed. "
            "Check the play's hosts and conditions, the inventory, and the job's --limit and --tags"
        )
        if job.options["playbook"] != PLAYBOOK:
            text += f". If you have removed the role from {job.options['playbook']}, delete {job.apply_file}"
        raise Problem(NO_STATISTICS, "statistics", text)

    if calls["failed_hosts"]:
        text = (
            f"the role apply has failed on {len(calls['failed_hosts'])} host(s), although the play has rescued or "
            f"ignored that. Correct the errors in {job.log_file}, and run the job again"
        )
        raise Problem(FAILED, "failed", text)

    if not calls["reached_hosts"]:
        text = (
            "the role apply has reached no host, although the play has ignored that, so no certificate was renewed. "
            f"Correct the connection errors in {job.log_file}, and run the job again"
        )
        raise Problem(UNREACHABLE, "failed", text)
