# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what happened to each key of a host from the results that the roles have registered.

Only key references, key IDs, outcomes and error messages are read, and no option. A host can choose these texts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ...module_utils._certification.held_requests import PENDING
from ...module_utils._formats import age_locations
from ...module_utils._protocol.common import ErrorRow
from .._ansible import quoted_variables
from .._ansible.failure_notes import HostFailure

_DISK_ACTIONS = {
    "enrolled": "given a disk key",
    "replaced": "given a new disk key",
    "cleaned": "cleared of its old disk key",
    "retired": "retired",
}
_DISK_PROBLEMS = {"stale": "STALE", "unprotected": "NOT protected", "not_checked": "NOT checked"}
#: By outcome of rotated_keys, why a key was not rotated although nothing has failed.
_CAUSES = {"waiting": "its successor waits for a certificate", "overtaken": "another run has taken over"}
#: By step, the results that report on services.
_SERVICE_RESULTS = {
    "provision": ("__keyops_provisioned",),
    "rotate": ("keyops_rotation", "__keyops_served"),
    "recover": ("__keyops_served",),
}
#: By step, the results whose failure its reader can miss: those of helper tasks, and those that a role fails for later.
_OTHER_RESULTS = {
    "archive": ("__keyops_archived",),
    "deliver": ("__keyops_exported",),
    "request": ("__keyops_selected", "__keyops_requester_found", "__keyops_requester_certified"),
    "recover": ("__keyops_known", "__keyops_pending", "__keyops_choice", "__keyops_requested"),
}


@dataclass(frozen=True)
class Outcome:
    """One thing that happened to the key in a result row; ``undone`` marks a problem that needs attention."""

    row: Mapping[str, Any]
    text: str
    undone: bool = False
    error: ErrorRow | None = None
    #: Whether it names a service that was not notified.
    is_about_service: bool = False
    is_lost: bool = False
    #: Whether its row names a ``ca_file`` or ``crl_file``, and no key.
    is_about_file: bool = False
    #: Whether the key waits for a CA's approval.
    is_pending: bool = False


def read_outcomes(
    variables: Mapping[str, Any], steps: Sequence[str], check_mode: bool, explain: bool, failure: HostFailure | None
) -> list[Outcome]:
    """Return what these steps did on one host. With ``explain``, include ``failure`` and those of helper tasks."""
    outcomes: list[Outcome] = []
    for step in steps:
        outcomes += _STEPS[step](variables, check_mode)
    if explain:
        outcomes += _read_other_failures(variables, steps)
        if not any(outcome.error for outcome in outcomes):
            outcomes += _read_rotation_failure(variables, steps)
        outcomes += _read_host_failure(failure, outcomes)
    outcomes += _read_trust_files(variables, steps)
    outcomes += _read_services(variables, steps)
    return outcomes


def _list_rows(variables: Mapping[str, Any], name: str) -> list[Mapping[str, Any]]:
    """Return the list ``results`` of the registered variable ``name``, or an empty list if it is undefined."""
    return list(variables.get(name, {}).get("results") or ())


def _read_result(variables: Mapping[str, Any], name: str, verb: str = "") -> Iterator[Outcome]:
    """Yield run summary entries for a task's failure, and for each key that it found missing, refused or changed.

    ``name`` is the task's registered result in the host's ``variables``. ``verb`` is the word that reports a change,
    such as "archived". By default, the ``action`` in each key's result is used.
    """
    yield from _read_failure(variables, name)
    for row in _list_rows(variables, name):
        if "lost" in (row.get("action"), row.get("state")):
            yield Outcome(row, "LOST", True, is_lost=True)
        elif row.get("refusal"):
            yield Outcome(row, f"NOT {verb} ({row['refusal']['class']})", True, row["refusal"])
        elif row.get("changed"):
            yield Outcome(row, verb or row["action"])


def _read_failure(variables: Mapping[str, Any], name: str) -> Iterator[Outcome]:
    """Yield an entry for the run summary if the task that registered ``name`` failed or could not reach the host."""
    result = variables.get(name, {})
    if result.get("unreachable"):
        yield Outcome({}, "UNREACHABLE", True, _read_error(result))
    elif result.get("failed"):
        yield _describe_failure(result)


def _describe_failure(result: Mapping[str, Any]) -> Outcome:
    """Return the entry for a task that has failed as a whole."""
    return Outcome({}, f"FAILED ({result.get('error_class') or 'see above'})", True, _read_error(result))


def _read_error(result: Mapping[str, Any]) -> ErrorRow:
    """Return the class and message of a failed result. Either is empty if the result lacks it."""
    return {
        "class": str(result.get("error_class") or ""),
        "message": quoted_variables.hide(str(result.get("msg") or "")),
    }


def _read_other_failures(variables: Mapping[str, Any], steps: Sequence[str]) -> Iterator[Outcome]:
    """Yield the failures that the readers of these steps leave out. Some may repeat what those have yielded."""
    for step in steps:
        for name in _OTHER_RESULTS.get(step, ()):
            result = variables.get(name, {})
            if result.get("failed") or result.get("error_class"):
                yield _describe_failure(result)
    if "provision" in steps:
        yield from _read_late_provision_failures(variables)


def _read_late_provision_failures(variables: Mapping[str, Any]) -> Iterator[Outcome]:
    """Yield the lost keys of the role provision, and the failures of its issuers and services."""
    result = variables.get("__keyops_provisioned", {})
    yield from map(_describe_failure, result.get("lost", ()))
    for key, message in result.get("uncertified", {}).items():
        yield Outcome({"key": key}, "FAILED", True, {"class": "", "message": message})
    for key, error in result.get("services", {}).get("errors", {}).items():
        yield Outcome({"key": key}, f"NOT confirmed in service ({error['class']})", True, error)


def _list_service_reports(variables: Mapping[str, Any], steps: Sequence[str]) -> Iterator[Mapping[str, Any]]:
    """Yield the member ``services`` of each result of these steps."""
    for step in steps:
        for name in _SERVICE_RESULTS.get(step, ()):
            yield variables.get(name, {}).get("services", {})


def _read_trust_files(variables: Mapping[str, Any], steps: Sequence[str]) -> Iterator[Outcome]:
    """Yield each ``ca_file`` and ``crl_file`` that was written."""
    for report in _list_service_reports(variables, steps):
        yield from (Outcome({"key": path}, "updated", is_about_file=True) for path in report.get("trust_files", ()))


def _read_services(variables: Mapping[str, Any], steps: Sequence[str]) -> Iterator[Outcome]:
    """Yield the services that were not notified of their keys."""
    reasons = {}
    for report in _list_service_reports(variables, steps):
        reasons.update(report.get("not_notified", {}))
    if "rotate" in steps:
        reasons.update(variables.get("keyops_rotation", {}).get("not_notified", {}))
    for key, services in reasons.items():
        for name, reason in services.items():
            yield Outcome({"key": key}, f"{name} NOT notified ({reason})", is_about_service=True)


def _read_rotation_failure(variables: Mapping[str, Any], steps: Sequence[str]) -> Iterator[Outcome]:
    """Yield the failure that ends a host's rotation. It joins the keys' messages if those have any."""
    rotation = variables.get("keyops_rotation", {})
    if "rotate" in steps and rotation.get("error_class"):
        yield _describe_failure(rotation)


def _read_host_failure(failure: HostFailure | None, known: Sequence[Outcome]) -> list[Outcome]:
    """Return the failure that has stopped a host, unless it repeats a known error."""
    known_messages = [outcome.error["message"] for outcome in known if outcome.error]
    if failure is None or any(text and text in failure.message for text in known_messages):
        return []
    return [_describe_failure({"msg": failure.message, "error_class": failure.error_class})]


def _read_provision(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield the entries of the role provision, and one for each failed key whose problem none of them shows."""
    outcomes = list(_read_provision_steps(variables))
    yield from outcomes
    reported = {outcome.row.get("key") for outcome in outcomes if outcome.undone}
    for key in variables.get("__keyops_provisioned", {}).get("failed_keys", ()):
        if key not in reported:
            yield Outcome({"key": key}, "FAILED", True)


def _read_provision_steps(variables: Mapping[str, Any]) -> Iterator[Outcome]:
    """Yield run summary entries on generating, archiving and certifying keys, from a host's registered results."""
    result = variables.get("__keyops_provisioned", {})
    yield from _read_failure(variables, "__keyops_provisioned")
    yield from map(_describe_failure, result.get("failures", ()))
    certificate_rows = _list_rows(result, "certified")
    certified = {row["key"] for row in certificate_rows if row["changed"]}
    only_certified = certified.intersection(result.get("only_new_certificates", ()))
    for part, verb in (("generated", ""), ("archived", "archived"), ("requested", "given a CSR")):
        for outcome in _read_result(result, part, verb):
            if outcome.text != "archived" or outcome.row["key"] not in only_certified:
                yield outcome
    yield from _read_disks(result.get("disks", ()))
    for key in result.get("without_request", ()):
        yield Outcome({"key": key}, "NOT certified (it has no request; move subject into request)", True)
    for row in certificate_rows:
        if _is_pending(row) and row["key"] not in result.get("uncertified", ()):
            yield Outcome(row, f"NOT certified ({_describe_request(row)})", True, is_pending=True)
        elif row["problem"]:
            yield Outcome(row, "certified" if row["changed"] else "NOT certified", not row["changed"])


def _is_pending(row: Mapping[str, Any]) -> bool:
    """Return whether a row of key_certificate, or an outcome of rotated_keys, waits for the CA's approval."""
    return bool(row.get("held")) and row["held"]["state"] == PENDING


def _describe_request(row: Mapping[str, Any]) -> str:
    return f"request {row['held']['reference']} waits for the CA's approval"


def _read_archive(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    yield from _read_result(variables, "__keyops_archived", "archived")
    yield from _read_failure(variables, "__keyops_archived_disks")
    yield from _read_disks(_list_rows(variables, "__keyops_archived_disks"))


def _read_disks(rows: Iterable[Mapping[str, Any]]) -> Iterator[Outcome]:
    """Yield what has happened to each disk in the results of disk_keys, and what is wrong with it."""
    for row in rows:
        if row["changed"]:
            yield Outcome(row, _DISK_ACTIONS[row["action"]])
        if row["state"] in _DISK_PROBLEMS:
            yield Outcome(row, _DISK_PROBLEMS[row["state"]], True, row["error"])
        elif row["error"]:
            yield Outcome(row, f"FAILED ({row['error']['class']})", True, row["error"])


def _read_rotate(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield what happened to each of a host's keys during key rotation and certificate renewal, for the run summary."""
    result = variables.get("keyops_rotation", {})
    outcomes = result.get("outcomes")
    if outcomes is None:
        yield from _read_failure(variables, "keyops_rotation")
        return

    yield from _read_disks(result.get("disks", ()))
    yield from (Outcome(old, "removed") for old in result["removed"])
    rows = {row["key"]: row for row in result["results"]}
    for key in {**rows, **outcomes}:
        row = rows.get(key, {"key": key, "state": None})
        outcome = outcomes.get(key, {})
        if outcome.get("outcome") == "rotated":
            yield Outcome({"key": key, "key_id": outcome["key_id"] or row.get("key_id")}, "rotated")
        elif outcome.get("outcome") == "renewed":
            yield Outcome(row, "renewed")
        elif outcome.get("error") and outcome["key_id"]:
            text = f"switched, but NOT confirmed in service ({outcome['error']['class']})"
            yield Outcome({"key": key, "key_id": outcome["key_id"]}, text, True, outcome["error"])
        elif outcome.get("outcome") != "delivered":
            problem = _describe_unrotated(row, outcome)
            if problem:
                yield Outcome(row, problem, True, outcome.get("error"), is_pending=_is_pending(outcome))
    for key, action in result.get("recorded", {}).items():
        text = "archived again" if action == "archived" else "added to the signing register"
        yield Outcome(rows.get(key, {"key": key}), text)


def _describe_unrotated(row: Mapping[str, Any], outcome: Mapping[str, Any]) -> str | None:
    """Return why a key needs attention after a rotation that has not replaced it, or None if it needs none."""
    if row["state"] == "missing":
        return "MISSING"
    if row["state"] == "current" and not outcome:
        return None
    if outcome.get("waits_for"):
        first, *others = outcome["waits_for"]
        return f"NOT rotated (it waits for {first}{f' and {len(others)} more' if others else ''})"

    cause = "see above"
    if row["state"] == "shared":
        cause = "other hosts share it"
    elif outcome.get("error"):
        cause = outcome["error"]["class"]
    elif _is_pending(outcome):
        cause = _describe_request(outcome)
    elif outcome.get("outcome") in _CAUSES:
        cause = _CAUSES[outcome["outcome"]]
    if row["state"] in ("current", None):
        return f"FAILED ({cause})"
    return f"NOT {'renewed' if row['state'] == 'renew' else 'rotated'} ({cause})"


def _read_deliver(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield run summary entries on exporting keys to their owners and deleting the host's copies.

    They are read from the task results that are registered in the host's ``variables``.
    """
    yield from _read_failure(variables, "__keyops_delivered")
    for row in _list_rows(variables, "__keyops_delivered"):
        if row["changed"]:
            verb = "exported to"
            if row["action"] == "adjusted":
                verb = "given new permissions in" if row["digest"] else "given more certificates on"
            yield from (Outcome(key, f"{verb} {row['dest']}") for key in row["keys"])
    yield from _read_result(variables, "__keyops_cards", "given its certificate")
    yield from _read_result(variables, "__keyops_cleared")


def _read_request(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield a run summary entry for each key whose recovery the host requested, and one if that task failed."""
    yield from _read_failure(variables, "keyops_request")
    for request in variables.get("__keyops_requests_by_owner", [variables.get("keyops_request", {})]):
        yield from (Outcome(row, "requested") for row in request.get("results") or ())


def _read_recover(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield a run summary entry for each key that the host has recovered, and one for each recovery that failed."""
    for recovery in variables.get("__keyops_recoveries_by_owner") or [variables.get("__keyops_recovery", {})]:
        outcomes = list(_read_result({"recovery": recovery}, "recovery", "recovered"))
        counts = Counter(outcome.row.get("key") for outcome in outcomes)
        for outcome in outcomes:
            row = outcome.row
            if row.get("key") and counts[row["key"]] > 1:  # several identities of one age file
                row = {**row, "key": age_locations.locate(row["key"], row["key_id"])}
            yield replace(outcome, row=row)


def _read_approve(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield a run summary entry for each key in a recovery request: whether the recovery agent approved it."""
    for row in _list_rows(variables, "__keyops_approval"):
        yield Outcome(row, "approved" if row["groups"] else "NOT approved", not row["groups"])


def _read_decrypt(variables: Mapping[str, Any], _check_mode: bool) -> Iterator[Outcome]:
    """Yield a run summary entry for each key used in data recovery: how many mails and files it decrypted."""
    yield from _read_failure(variables, "__keyops_data_recovered")
    used = [row.get("key_ids") or {} for row in _list_rows(variables, "__keyops_data_recovered")]
    for key_id in sorted(set().union(*used)):
        total = sum(counts.get(key_id, 0) for counts in used)
        yield Outcome({"key_id": key_id}, f"used to decrypt {total} item(s)")


_STEPS: dict[str, Callable[[Mapping[str, Any], bool], Iterator[Outcome]]] = {
    "prepare": lambda _variables, _check_mode: iter(()),  # it touches no key
    "provision": _read_provision,
    "archive": _read_archive,
    "rotate": _read_rotate,
    "deliver": _read_deliver,
    "request": _read_request,
    "approve": _read_approve,
    "recover": _read_recover,
    "decrypt": _read_decrypt,
}
