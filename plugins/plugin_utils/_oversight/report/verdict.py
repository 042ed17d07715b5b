# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Account for every host of a playbook (docs/adr/0049-success-needs-evidence.md).

A host is done only if it has reached the end of its play, or if its own state shows that it had no work left. That
Ansible has not failed it is no evidence, because a task of the user can end a host or a play without a failure.
"""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from ....module_utils._base.errors import HostError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._ansible.failures import Failure
from . import unreachable_hosts
from .key_outcomes import read_outcomes
from .play_hosts import Host

#: How a host can end. These are the members of the private return value ``verdict``.
ENDINGS: Final = ("done", "failed", "unreachable", "postponed", "unfinished")
_MAX_NAMED_HOSTS = 5
_REMEDY = "Use 'when' instead of 'meta: end_play', 'end_batch' or 'end_host' in your tasks, and run this again"


class Progress(enum.Enum):
    """How far a host has come, although it has neither failed nor reached the end of its play."""

    #: The play has ended before the host's first task.
    NOT_VISITED = enum.auto()
    #: The host was running the user's own tasks, which have ended it.
    IN_OWN_TASKS = enum.auto()
    #: The play has ended while the host was waiting for its next step.
    INTERRUPTED = enum.auto()
    NO_WORK_LEFT = enum.auto()


def account_for(host: Host, progress: Progress, deferred: Failure | None) -> Host:
    """Return the host as it has really ended.

    Args:
        deferred: The problem for which a later task of its role would have failed the host.
    """
    if deferred:
        return replace(host, has_failed=True, failure=deferred)
    if progress is Progress.NO_WORK_LEFT:
        return host
    if progress is Progress.IN_OWN_TASKS and not host.has_failed:
        return replace(host, is_unfinished=True)
    return replace(host, has_failed=True, failure=_explain(progress))


def _explain(progress: Progress) -> Failure:
    causes = {
        Progress.NOT_VISITED: "This host was not visited, because the play has ended before its turn",
        Progress.INTERRUPTED: "This host is unfinished, because the play has ended before its work was done",
        Progress.IN_OWN_TASKS: "This host is unfinished, because one of your own tasks has ended it",
    }
    examples = "a service that did not come back, or a task of yours with 'meta: end_play'"
    remedy = offer(f"Correct the cause above, such as {examples}, and run this again", "correct")
    return Failure.of_error(HostError(causes[progress], remedy + "."))


def explain_unfinished() -> Message:
    """Return the problem of a host that the user's own tasks have ended."""
    cause = "one of your own tasks has ended the play before the host's work was done"
    return Message("hosts-ended-by-own-tasks", cause, offer(_REMEDY, "correct"))


def describe_unfinished(hosts: Sequence[Host]) -> str | None:
    """Return the line that names the hosts which the user's own tasks have ended, or None if there are none."""
    names = [host.name for host in hosts if host.is_unfinished]
    if not names:
        return None
    return escape_controls(
        f"{len(names)} host(s) UNFINISHED, because your own tasks have ended their play: "
        f"{join_first(names, _MAX_NAMED_HOSTS)}. {_REMEDY}."
    )


def count(hosts: Sequence[Host], steps: Sequence[str], postponed: Sequence[str]) -> dict[str, int]:
    """Return the number of hosts with each ending."""
    counts = Counter(_name_ending(host, steps) for host in hosts)
    counts["postponed"] = len(postponed)
    return {ending: counts[ending] for ending in ENDINGS}


def count_audited(own: Host, host_count: int, read_all: Callable[[], Sequence[Host]]) -> dict[str, int]:
    """Return the same for the audit, in which a host is done if it was examined. Findings fail no single host."""
    audit = own.variables.get("keyops_audit", {}).get("audit")
    done = audit["summary"]["hosts_audited"] if audit else 0
    unreachable = 0
    if done < host_count:
        scans = [host.variables.get("__keyops_audit_gathered", {}) for host in read_all()]
        unreachable = sum(bool(scan.get("unreachable")) for scan in scans)
    failed = max(host_count - done - unreachable, 0)
    return {**dict.fromkeys(ENDINGS, 0), "done": done, "failed": failed, "unreachable": unreachable}


def count_searched(hosts: Sequence[Host]) -> dict[str, int]:
    """Return the same for the playbook compromise, whose obligations decide whether the run fails."""
    counts = Counter(map(_name_ending_of_search, hosts))
    return {ending: counts[ending] for ending in ENDINGS}


def _name_ending_of_search(host: Host) -> str:
    search = host.variables.get("__keyops_searched", {})
    if search.get("unreachable"):
        return "unreachable"
    if search.get("failed") or "error_class" in search or "__keyops_failure" in host.variables:
        return "failed"
    if host.variables.get("__keyops_awaits_crls") or host.is_unfinished:
        return "unfinished"
    return "done"


def _name_ending(host: Host, steps: Sequence[str]) -> str:
    if host.is_unfinished:
        return "unfinished"
    if not host.has_failed:
        return "done"
    if host.failure and unreachable_hosts.is_unreachable(host.failure):
        return "unreachable"
    if host.variables.get("__keyops_people", {}).get("unreachable"):
        return "unreachable"
    outcomes = read_outcomes(host.variables, steps, host.failure)
    if any(outcome.find_connection_failure() for outcome in outcomes):
        return "unreachable"
    return "failed"
