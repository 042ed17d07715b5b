# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build ``keyops_result`` from the results that a playbook has registered (docs/reference/schedule.md).

AWX makes the result an extra variable of the next job, which would evaluate templates in it. Every text therefore
passes through ``_sanitize``.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING, Final, Literal, cast

from ....module_utils._base import remedies
from ....module_utils._base.errors import HostError, KeyLost, QuorumNotReached, VaultRolledBack
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol.archive_status import Status
from ..._ansible.failures import Failure
from ..._ansible.run_problems import Problem
from ..audit.finding_kinds import HOST_NOT_AUDITED, SEVERITIES
from ..status import screen
from ..status.volume_states import FAILING
from . import causes, unreachable_hosts
from .failure_lines import shorten
from .key_outcomes import KeyOutcome, read_outcomes
from .play_hosts import Host
from .summary import describe_postponed

if TYPE_CHECKING:
    from ....module_utils._protocol.fleet_audit import FindingRow
    from .registered import AuditResult, PeopleResult, StatusResult

_PEOPLE_TOTALS: Final = ("listed", "with_keys", "left", "changed", "files", "pages")
_AUDIT_TOTALS: Final = ("hosts", "hosts_audited", "keys", "accepted")
_MAX_FAILURES = 25
_MAX_NAME_LENGTH = 300
_MAX_REMEDY_LENGTH = 1_500
_SEE_OUTPUT = "See the job's output."
#: The position within a Jinja delimiter, or within the header that would select other delimiters.
_WITHIN_DELIMITER = re.compile(r"(?<=\{)(?=[{%#])|(?<=[}%#])(?=\})|(?<=#)(?=jinja2)")
_PIN = re.compile(r"(?<=pin-value=)[^&;]+", re.IGNORECASE)

#: The playbooks whose result needs only the variables of the task's own host.
OF_ONE_HOST = ("audit", "status")

#: Failures, each with its host. That is empty if none applies.
Failures = list[tuple[str, Failure]]


@dataclass
class _KeyCounts:
    """The member ``counts`` for a playbook that works on the keys of each host."""

    hosts: int = 0
    failed_hosts: int = 0
    changed: int = 0
    unfinished: int = 0


@dataclass
class JobResult:
    """What a playbook has done."""

    playbook: str
    outcome: Literal["done", "waiting", "failed"]
    counts: dict[str, int] = field(default_factory=dict)
    failures: Failures = field(default_factory=list)
    request_id: str | None = None

    def add_postponed(self, hosts: Sequence[str]) -> None:
        """Count the run as failed if a scheduled job had no time for some hosts."""
        if hosts:
            self.outcome = "failed"
            self.failures.append(("", Failure(describe_postponed(hosts))))

    def add_problems(self, problems: Iterable[Problem]) -> None:
        """Count the playbook as failed for the problems that will fail the run when Ansible ends."""
        for problem in problems:
            self.outcome = "failed"
            self.failures.append((problem.host, Failure(" ".join(problem.lines), problem.id, problem.place)))

    def export(self, head: Head | None) -> dict[str, object]:
        """Return the value of ``keyops_result``."""
        return {
            "playbook": self.playbook,
            "outcome": self.outcome,
            "counts": {"failures": len(self.failures), **self.counts},
            "failed_keys": [_export_failure(host, failure) for host, failure in _select_failures(self.failures)],
            "request_id": _sanitize(self.request_id or "", _MAX_NAME_LENGTH),
            "log_head": asdict(head) if head else None,
        }


def _select_failures(failures: Failures) -> Failures:
    """Return the failures to export, in their own order, but with unreachable hosts last.

    Every cause gets one row before any gets a second. Further unreachable hosts get only the rows that are left.
    """
    reached = {}
    unreachable = {}
    for index, (host, failure) in enumerate(failures):
        if unreachable_hosts.is_unreachable(failure) or failure.error_class == HOST_NOT_AUDITED.id:
            unreachable[index] = unreachable_hosts.identify_cause(host, failure)
        else:
            reached[index] = causes.identify(failure.error_class, failure.message, host, failure.key)

    reached_groups = causes.group(reached)
    unreachable_groups = sorted(causes.group(unreachable), key=len)
    by_priority = [group[0] for group in reached_groups + unreachable_groups]
    by_priority += causes.interleave(group[1:] for group in reached_groups)
    by_priority += causes.interleave(group[1:] for group in unreachable_groups)
    selected = set(by_priority[:_MAX_FAILURES])
    return [failures[index] for index in [*reached, *unreachable] if index in selected]


def _export_failure(host: str, failure: Failure) -> dict[str, str | None]:
    remedy = failure.message or _SEE_OUTPUT
    if unreachable_hosts.is_unreachable(failure):  # Ansible's message has only the cause
        remedy = remedies.format_line(remedy.rstrip(), Remedy("Run again when the host answers."))
    return {
        "host": _sanitize(host, _MAX_NAME_LENGTH),
        "key": _sanitize(_PIN.sub("***", failure.key), _MAX_NAME_LENGTH),
        "error_class": _sanitize(failure.error_class, _MAX_NAME_LENGTH),
        "remedy": remedies.break_lines(_sanitize(remedy, _MAX_REMEDY_LENGTH) or _SEE_OUTPUT),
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
        return read_audit(own.variables.get("keyops_audit", {}), own.has_failed, str(evaluate("keyops_audit_fail_at")))
    if playbook == "status":
        return read_status(own.variables.get("__keyops_status", {}), own.has_failed)
    if playbook == "request":
        return read_request(own)
    if playbook == "recover":
        return read_recovery(own, str(evaluate("keyops_request_id") or ""))
    return read_hosts(playbook, hosts)


def read_hosts(playbook: str, hosts: Iterable[Host]) -> JobResult:
    """Return the result of a playbook that works on the keys of each host."""
    if playbook == "people":
        return _read_people(hosts)
    totals = _KeyCounts()
    pending = 0
    failures: Failures = []
    for host in hosts:
        outcomes = read_outcomes(host.variables, [playbook], host.failure)
        of_keys = [outcome for outcome in outcomes if outcome.subject.name and not outcome.is_about_service]
        totals.hosts += 1
        totals.changed += len({outcome.subject.name for outcome in of_keys if not outcome.undone})
        totals.unfinished += len({outcome.subject.name for outcome in of_keys if outcome.undone})
        pending += len({outcome.subject.name for outcome in of_keys if outcome.is_pending})
        if host.has_failed:
            totals.failed_hosts += 1
            failures += [(host.name, failure) for failure in _list_host_failures(host, outcomes)]
    counts = asdict(totals)
    if pending:
        counts["pending"] = pending
    if failures:
        return JobResult(playbook, "failed", counts, failures)
    return JobResult(playbook, "waiting" if pending else "done", counts)


def _list_host_failures(host: Host, outcomes: Sequence[KeyOutcome]) -> list[Failure]:
    """Return one failure for each failed key of a failed host, or else one for the host."""
    of_host = _read_host_failure(host, outcomes)
    failures = {}
    for outcome in outcomes:
        key = outcome.subject.name
        if not key or not outcome.undone:
            continue
        own = outcome.failure
        if own:
            failures[key] = replace(own, key=key, error_class=own.error_class or of_host.error_class)
        elif outcome.is_lost or key in of_host.message:  # any other key may only be waiting
            error_class = KeyLost.__name__ if outcome.is_lost else of_host.error_class
            failures.setdefault(key, replace(of_host, key=key, error_class=error_class))
    return list(failures.values()) or [of_host]


def _read_host_failure(host: Host, outcomes: Sequence[KeyOutcome]) -> Failure:
    """Return why a host has failed. No failure is noted if it was unreachable, or another module has failed."""
    if host.failure and host.failure.message:
        return host.failure

    for outcome in outcomes:
        if outcome.failure and outcome.failure.error_class:
            return outcome.failure
    for outcome in outcomes:
        if failure := outcome.find_connection_failure():
            return failure
    message = "The host was unreachable, or a task has failed. Correct the cause in the job's output, and run again."
    return Failure(message, HostError.__name__)


def _read_people(hosts: Iterable[Host]) -> JobResult:
    """Return the result of the playbook people, with the sums of all stations."""
    counts = Counter(dict.fromkeys(("hosts", "failed_hosts", *_PEOPLE_TOTALS, "pending", "histories"), 0))
    result = JobResult("people", "done")
    for host in hosts:
        registered: PeopleResult = host.variables.get("__keyops_people", {})
        if not (registered or host.has_failed):  # it is no station
            continue
        counts["hosts"] += 1
        totals = registered.get("totals")
        if totals:
            counts.update({name: totals[name] for name in _PEOPLE_TOTALS})
            counts.update(registered["awaited"])
        if registered.get("request_ids") and not result.request_id:
            result.request_id = registered["request_ids"][0]
        if host.has_failed:
            counts["failed_hosts"] += 1
            failures = _list_people_failures(registered) or [_read_host_failure(host, ())]
            result.failures += [(host.name, failure) for failure in failures]

    result.counts = dict(counts)
    if result.failures:
        result.outcome = "failed"
    elif counts["pending"] or counts["histories"]:
        result.outcome = "waiting"
    return result


def _list_people_failures(registered: PeopleResult) -> list[Failure]:
    """Return a failure for each person or row that has a problem, and those of the CRLs."""
    if registered.get("unreachable"):
        return [unreachable_hosts.build_failure(Failure.read(registered).message)]
    progress = registered.get("progress")
    problems = progress["problems"] if progress else {}
    person_ids = set(registered.get("failed_ids", ()))
    failures = [Failure.of_row(error, name if name in person_ids else "") for name, error in problems.items()]
    return failures + [Failure.read(failure) for failure in registered.get("failures", ())]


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
    if {failure.error_class for _host, failure in result.failures} == {QuorumNotReached.__name__}:
        result.outcome = "waiting"
    return result


def read_audit(registered: AuditResult, has_failed: bool, fail_at: str) -> JobResult:
    """Return the result of the playbook audit, whose evaluation is registered for every host."""
    if "audit" not in registered:
        return JobResult("audit", "failed", failures=[("", Failure.read(registered))])

    summary = registered["audit"]["summary"]
    counts: dict[str, int] = {name: summary[name] for name in _AUDIT_TOTALS}
    counts.update(summary["findings"])
    if not has_failed:
        return JobResult("audit", "done", counts)
    if not registered["reached"]:
        return JobResult("audit", "failed", counts, [("", Failure.read(registered))])

    severities = SEVERITIES[SEVERITIES.index(fail_at) :] if fail_at in SEVERITIES else SEVERITIES
    counts["failures"] = sum(counts[severity] for severity in severities)  # the list of findings is abridged
    return JobResult("audit", "failed", counts, _list_findings(registered["audit"]["findings"], severities))


def _list_findings(rows: Iterable[FindingRow], severities: Sequence[str]) -> Failures:
    """Return the findings with these severities that are not accepted."""
    failures = []
    for row in rows:
        if row["severity"] in severities and not row["accepted"]:
            message = f"{row['detail'].removesuffix('.')}. {row['remedy']}"
            failures.append((row["host"], Failure(message, row["id"], row["place"] or row["key_id"])))
    return failures


def read_status(registered: StatusResult, has_failed: bool) -> JobResult:
    """Return the result of the playbook status."""
    if "status" not in registered:
        return JobResult("status", "failed", failures=[("", Failure.read(registered))])

    counts = dict(cast(Mapping[str, int], registered["status"]["counts"]))  # every member is a number
    counts["unprotected_volumes"] = registered["unprotected_volumes"]
    counts["missing"] = len(registered["status"].get("differences", ()))
    counts.update(Counter(row["state"] for row in screen.list_held_requests(registered["status"])))
    if not has_failed:
        return JobResult("status", "done", counts)
    failures = list(_list_status_failures(registered["status"]))
    failures += [(row["host"], Failure(row["text"], row["id"], row["place"])) for row in registered.get("findings", ())]
    return JobResult("status", "failed", counts, failures or [("", Failure.read(registered))])


def _list_status_failures(status: Status) -> Iterator[tuple[str, Failure]]:
    """Yield a rollback, and the keys and volumes that the status names as examples of each problem."""
    if status["stale"]:
        yield "", Failure(status["stale"], VaultRolledBack.__name__)
    steps = " ".join(f"{step['text']} {step['command'] or ''}".strip() for step in status["next"])
    for cause in status["not_recoverable"]:
        for key in cause["examples"]:
            yield "", Failure(f"{cause['text']}. {steps}", "not_recoverable", key)
    for volume in status["disks"]["examples"]:
        if volume["state"] in FAILING:
            yield volume["host"], Failure(f"{volume['detail']}. {steps}", volume["state"], volume["device"])
