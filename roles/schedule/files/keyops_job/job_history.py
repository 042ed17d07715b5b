# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep what the next run needs to order its hosts (plugins/plugin_utils/_lifecycle/batches/planning.py).

The history affects only the order and the batches, so no problem with its file fails a run.
"""

from __future__ import annotations

import json
import time
from typing import TextIO

from job_files import Job, Problem, is_name_list, read_json, write_atomically, write_log_line
from job_keys import ExpiryTimes, list_stalled_hosts, read_causes

#: By default, no certificate is due earlier before its expiry.
URGENT_SECONDS = 30 * 86400
_MEMBERS = ("urgent", "visited", "silent", "silent_hsms", "stalled", "unvisited")


def discard_damaged_history(job: Job, log: TextIO) -> None:
    """Remove the history's file if the playbook could not use it."""
    if not job.history_file.exists():
        return
    try:
        history = read_json(job.history_file, "the file")
    except Problem:
        history = {}
    history.setdefault("silent_hsms", [])  # a stored history may lack this member
    if not all(is_name_list(history.get(member)) for member in _MEMBERS):
        write_log_line(log, f"the file {job.history_file} is damaged; taking the hosts in the inventory's order")
        job.history_file.unlink()


def update_history(job: Job, statistics: dict, expiry_times: ExpiryTimes, log: TextIO) -> None:
    """Record which hosts have had their turn, which are urgent, and which hosts and shared HSMs did not answer."""
    if not statistics.get("visited_hosts") and not statistics.get("unvisited_hosts"):  # the run had no batches
        return
    try:
        earlier = read_json(job.history_file, "the file") if job.history_file.exists() else {}
        history = build_history(earlier, statistics, list_stalled_hosts(job, statistics), expiry_times)
        write_atomically(job.history_file, json.dumps(history))
    except (OSError, Problem) as error:
        write_log_line(log, f"the order of the hosts cannot be kept for the next run: {error}")


def build_history(
    earlier: dict[str, list[str]], statistics: dict, newly_stalled: list[str], expiry_times: ExpiryTimes
) -> dict[str, list[str]]:
    """Return the history after a run.

    A host that has stalled a run has had its turn, and is not urgent until its next one, since it may end that run too.
    """
    unvisited = set(statistics.get("unvisited_hosts", ())).difference(newly_stalled)
    visited_earlier = [host for host in earlier.get("visited", ()) if host in unvisited]
    stalled = [host for host in earlier.get("stalled", ()) if host in unvisited] + newly_stalled
    unreachable = [host for host, cause in read_causes(statistics).items() if cause in ("silent", "unreachable")]
    return {
        "urgent": [host for host in list_urgent_hosts(expiry_times) if host not in stalled],
        "visited": [*visited_earlier, *statistics.get("visited_hosts", ()), *newly_stalled],
        "silent": unreachable + newly_stalled,
        "silent_hsms": statistics.get("silent_hsms", []),
        "stalled": stalled,
        "unvisited": list(statistics.get("unvisited_hosts", ())),
    }


def list_urgent_hosts(expiry_times: ExpiryTimes) -> list[str]:
    """Return the hosts that may have a due certificate, the earliest expiry first."""
    horizon = time.time() + URGENT_SECONDS
    first_expiry = {host: min(keys.values()) for host, keys in expiry_times.items() if keys}
    urgent = [host for host, expiry in first_expiry.items() if expiry <= horizon]
    return sorted(urgent, key=first_expiry.__getitem__)
