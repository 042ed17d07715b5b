# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build ``keyops_result`` from the results that a playbook has registered (docs/reference/awx.md).

AWX makes the result an extra variable of the next job, which would evaluate templates in it. Every text therefore
passes through ``_sanitize``.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, Literal

from ...module_utils._errors import HostError, KeyLost, QuorumNotReached, VaultRolledBack
from ...module_utils._formats.names import escape_controls
from ...module_utils._protocol.archive_status import Status
from ...module_utils._protocol.common import ErrorRow
from ...module_utils._statements.codec import Head
from .._ansible import quoted_variables
from .._audit.finding_kinds import SEVERITIES
from .._status import screen
from .._status.volume_states import FAILING
from .failure_lines import shorten
from .key_outcomes import Outcome, read_outcomes
from .play_hosts import Host

_MAX_FAILURES = 25
_MAX_NAME_LENGTH = 300
_MAX_REMEDY_LENGTH = 1_500
_SEE_OUTPUT = "See the job's output."
#: The position within a Jinja delimiter, or within the header that would select other delimiters.
_WITHIN_DELIMITER = re.compile(r"(?<=\{)(?=[{%#])|(?<=[}%#])(?=\})|(?<=#)(?=jinja2)")
_PIN = re.compile(r"(?<=pin-value=)[^&;]+", re.IGNORECASE)


@dataclass(frozen=True)
class Failure:
    """An item of ``failed_keys``. What is unknown or does not apply is empty."""

    host: str
    key: str
    error_class: str
    remedy: str


@dataclass
class JobResult:
    """What a playbook has done."""

    playbook: str
    outcome: Literal["done", "waiting", "failed"]
    counts: dict[str, int] = field(default_factory=dict)
    failures: list[Failure] = field(default_factory=list)
    request_id: str | None = None

    def export(self, head: Head | None) -> dict[str, object]:
        """Return the value of ``keyops_result``."""
        return {
            "playbook": self.playbook,
            "outcome": self.outcome,
            "counts": {"failures": len(self.failures), **self.counts},
            "failed_keys": [_export_failure(failure) for failure in self.failures[:_MAX_FAILURES]],
            "request_id": _sanitize(self.request_id or "", _MAX_NAME_LENGTH),
            "log_head": asdict(head) if head else None,
        }


def _export_failure(failure: Failure) -> dict[str, str | None]:
    return {
        "host": _sanitize(failure.host, _MAX_NAME_LENGTH),
        "key": _sanitize(_PIN.sub("***", failure.key), _MAX_NAME_LENGTH),
        "error_class": _sanitize(failure.error_class, _MAX_NAME_LENGTH),
        "remedy": _sanitize(failure.remedy or _SEE_OUTPUT, _MAX_REMEDY_LENGTH),
    }


def _sanitize(text: str, limit: int) -> str | None:
    """Return one short line without template syntax, or None if it is empty. JSON in a command stays valid."""
    line = escape_controls(" ".join(text.splitlines()))
    return shorten(_WITHIN_DELIMITER.sub(" ", line), limit) or None


def read(playbook: str, hosts: Iterable[Host], own: Host, evaluate: Callable[[str], object]) -> JobResult:
    """Return a playbook's result.

    Args:
        own: The task's own host, which counts as failed if any host has. Some playbooks register everything there.
        evaluate: Returns the value of one of its variables.
    """
    if playbook == "audit":
        return read_audit(own, str(evaluate("keyops_audit_fail_at")))
    if playbook == "status":
        return read_status(own)
    if playbook == "request":
        return read_request(own)
    if playbook == "recover":
        return read_recovery(own, str(evaluate("keyops_request_id") or ""))
    return read_hosts(playbook, hosts)


def read_hosts(playbook: str, hosts: Iterable[Host]) -> JobResult:
    """Return the result of a playbook that works on the keys of each host."""
    counts = dict.fromkeys(("hosts", "failed_hosts", "changed", "unfinished"), 0)
    pending = 0
    failures: list[Failure] = []
    for host in hosts:
        outcomes = read_outcomes(host.variables, [playbook], check_mode=False, explain=True, failure=host.failure)
        of_keys = [outcome for outcome in outcomes if _name_key(outcome) and not outcome.is_about_service]
        counts["hosts"] += 1
        counts["changed"] += len({_name_key(outcome) for outcome in of_keys if not outcome.undone})
        counts["unfinished"] += len({_name_key(outcome) for outcome in of_keys if outcome.undone})
        pending += len({_name_key(outcome) for outcome in of_keys if outcome.is_pending})
        if host.has_failed:
            counts["failed_hosts"] += 1
            failures += _list_host_failures(host, outcomes)
    if pending:
        counts["pending"] = pending
    if failures:
        return JobResult(playbook, "failed", counts, failures)
    return JobResult(playbook, "waiting" if pending else "done", counts)


def _name_key(outcome: Outcome) -> str:
    return str(outcome.row.get("key") or outcome.row.get("key_id") or "")


def _list_host_failures(host: Host, outcomes: Sequence[Outcome]) -> list[Failure]:
    """Return one failure for each failed key of a failed host, or else one for the host."""
    host_error = _read_host_error(host, outcomes)
    provision_errors = host.variables.get("__keyops_provisioned", {}).get("key_errors", {})
    failures = {}
    for outcome in outcomes:
        key = _name_key(outcome)
        if not key or not outcome.undone:
            continue
        error = outcome.error
        if error is None and not outcome.is_lost:  # the host's message has the command that recovers all lost keys
            error = provision_errors.get(key)
        if error:
            failures[key] = Failure(host.name, key, error["class"] or host_error["class"], error["message"])
        elif outcome.is_lost or key in host_error["message"]:  # any other key may only be waiting
            error_class = KeyLost.__name__ if outcome.is_lost else host_error["class"]
            failures.setdefault(key, Failure(host.name, key, error_class, host_error["message"]))
    return list(failures.values()) or [Failure(host.name, "", host_error["class"], host_error["message"])]


def _read_host_error(host: Host, outcomes: Sequence[Outcome]) -> ErrorRow:
    """Return why a host has failed. No failure is noted if it was unreachable, or another module has failed."""
    if host.failure and host.failure.message:
        return {"class": host.failure.error_class, "message": host.failure.message}

    for outcome in outcomes:
        if outcome.error and outcome.error["class"]:
            return outcome.error
    message = "The host was unreachable, or a task has failed. Correct the cause in the job's output, and run again."
    return {"class": HostError.__name__, "message": message}


def read_request(host: Host) -> JobResult:
    """Return the result of the playbook request."""
    result = read_hosts("request", [host])
    requests = host.variables.get("__keyops_requests_by_owner", [])
    result.counts["requests"] = len(requests)
    if requests:
        result.request_id = requests[0].get("request_id")
        if not host.has_failed:
            result.outcome = "waiting"
    return result


def read_recovery(host: Host, named_request: str) -> JobResult:
    """Return the result of the playbook recover. ``named_request`` is ``keyops_request_id``, or empty."""
    result = read_hosts("recover", [host])
    open_requests = host.variables.get("__keyops_pending", {}).get("open_requests", ())
    if named_request:
        result.request_id = named_request
    elif len(open_requests) == 1:
        result.request_id = open_requests[0]["request_id"]
    if {failure.error_class for failure in result.failures} == {QuorumNotReached.__name__}:
        result.outcome = "waiting"
    return result


def read_audit(host: Host, fail_at: str) -> JobResult:
    """Return the result of the playbook audit, whose evaluation is registered for every host."""
    registered = host.variables.get("keyops_audit", {})
    if "audit" not in registered:
        return JobResult("audit", "failed", failures=[_read_task_failure(registered)])

    summary = registered["audit"]["summary"]
    counts = {name: summary[name] for name in ("hosts", "hosts_audited", "keys", "accepted")}
    counts.update(summary["findings"])
    if not host.has_failed:
        return JobResult("audit", "done", counts)
    if not registered["reached"]:
        return JobResult("audit", "failed", counts, [_read_task_failure(registered)])

    severities = SEVERITIES[SEVERITIES.index(fail_at) :] if fail_at in SEVERITIES else SEVERITIES
    counts["failures"] = sum(counts[severity] for severity in severities)  # the list of findings is abridged
    failures = []
    for row in registered["audit"]["findings"]:
        if row["severity"] in severities and not row["accepted"]:
            remedy = f"{row['detail'].removesuffix('.')}. {row['remedy']}"
            failures.append(Failure(row["host"], row["place"] or row["key_id"], row["id"], remedy))
    return JobResult("audit", "failed", counts, failures)


def read_status(host: Host) -> JobResult:
    """Return the result of the playbook status."""
    registered = host.variables.get("__keyops_status", {})
    if "status" not in registered:
        return JobResult("status", "failed", failures=[_read_task_failure(registered)])

    counts = {**registered["status"]["counts"], "unprotected_volumes": registered["unprotected_volumes"]}
    counts["missing"] = len(registered["status"].get("differences", ()))
    counts.update(Counter(row["state"] for row in screen.list_held_requests(registered["status"])))
    if not host.has_failed:
        return JobResult("status", "done", counts)
    failures = list(_list_status_failures(registered["status"])) or [_read_task_failure(registered)]
    return JobResult("status", "failed", counts, failures)


def _list_status_failures(status: Status) -> Iterator[Failure]:
    """Yield a rollback, and the keys and volumes that the status names as examples of each problem."""
    if status["stale"]:
        yield Failure("", "", VaultRolledBack.__name__, status["stale"])
    steps = " ".join(f"{step['text']} {step['command'] or ''}".strip() for step in status["next"])
    for cause in status["not_recoverable"]:
        for key in cause["examples"]:
            yield Failure("", key, "not_recoverable", f"{cause['text']}. {steps}")
    for volume in status["disks"]["examples"]:
        if volume["state"] in FAILING:
            yield Failure(volume["host"], volume["device"], volume["state"], f"{volume['detail']}. {steps}")


def _read_task_failure(registered: Mapping[str, Any]) -> Failure:
    """Return the error in a task's result. It is empty if another task has failed."""
    return Failure(
        "", "", str(registered.get("error_class", "")), quoted_variables.hide(str(registered.get("msg", "")))
    )
