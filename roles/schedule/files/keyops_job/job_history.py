# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep what the next rotation needs to order its hosts (plugins/plugin_utils/_batches/planning.py).

The history affects only the order, so no problem with its file fails a run.
"""

from __future__ import annotations

import json
import time
from typing import TextIO

from job_files import Job, Problem, is_name_list, read_json, write_atomically, write_log_line
from job_keys import UNANSWERED_CAUSES, ExpiryTimes, read_causes

#: By default, no certificate is due earlier before its expiry.
URGENT_SECONDS = 30 * 86400
_MEMBERS = ("urgent", "visited", "silent")


def discard_damaged_history(job: Job, log: TextIO) -> None:
    """Remove the history's file if the playbook could not use it."""
    if not job.history_file.exists():
        return
    try:
        history = read_json(job.history_file, "the file")
    except Problem:
        history = {}
    if not all(is_name_list(history.get(member)) for member in _MEMBERS):
        write_log_line(log, f"the file {job.history_file} is damaged; taking the hosts in the inventory's order")
        job.history_file.unlink()


def update_history(job: Job, statistics: dict, expiry_times: ExpiryTimes, log: TextIO) -> None:
    """Record which hosts have had their turn, which are urgent, and which did not answer."""
    visited = statistics.get("visited_hosts", [])
    unvisited = set(statistics.get("unvisited_hosts", ()))
    if not visited and not unvisited:  # the run has planned no batches
        return

    try:
        earlier = read_json(job.history_file, "the file")["visited"] if job.history_file.exists() else []
        history = {
            "urgent": list_urgent_hosts(expiry_times),
            "visited": [host for host in earlier if host in unvisited] + visited,
            "silent": [host for host, cause in read_causes(statistics).items() if cause in UNANSWERED_CAUSES],
        }
        write_atomically(job.history_file, json.dumps(history))
    except (OSError, Problem) as error:
        write_log_line(log, f"the order of the hosts cannot be kept for the next run: {error}")


def list_urgent_hosts(expiry_times: ExpiryTimes) -> list[str]:
    """Return the hosts that may have a due certificate, the earliest expiry first."""
    horizon = time.time() + URGENT_SECONDS
    first_expiry = {host: min(keys.values()) for host, keys in expiry_times.items() if keys}
    urgent = [host for host, expiry in first_expiry.items() if expiry <= horizon]
    return sorted(urgent, key=first_expiry.__getitem__)
