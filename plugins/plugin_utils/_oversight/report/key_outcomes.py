# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what happened to each key of a host from the results that the roles have registered.

Only key references, key IDs, outcomes and error messages are read, and no option. A host can choose these texts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Literal

from ....module_utils._base.errors import KeyLost
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import join_first
from ....module_utils._lifecycle.certification.held_requests import PENDING
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure, FailureValues
from ..._certificates.due_reasons import INSTALLED_BEFORE_TEXT
from . import unreachable_hosts

if TYPE_CHECKING:
    from ....module_utils._protocol import (
        csr,
        disk_keys,
        hsm_certificate,
        key_archive,
        key_certificate,
        key_export,
        key_recovery,
        key_rotation_info,
        private_key,
    )
    from ..._lifecycle.loop.results import OutcomeRow
    from ..._lifecycle.provisioning.pass_results import ArchivedValues, GeneratedValues, RequestedValues
    from .registered import (
        ApplyResult,
        CardsResult,
        DecryptionResult,
        ServicesReport,
        Variables,
    )

    _KeyRow = (
        csr.Row
        | disk_keys.Row
        | hsm_certificate.Row
        | key_archive.Row
        | key_certificate.Row
        | key_export.ExportedKey
        | key_recovery.Row
        | key_rotation_info.OldKeyRow
        | key_rotation_info.Row
        | private_key.Row
    )

_DISK_ACTIONS = {
    "enrolled": "given a disk key",
    "replaced": "given a new disk key",
    "cleaned": "cleared of its old disk key",
    "retired": "retired",
}
_DISK_PROBLEMS = {"stale": "STALE", "unprotected": "NOT protected", "not_checked": "NOT checked"}
#: By step, the variable in which it registers the result of the routine apply.
_APPLY_RESULTS: dict[str, Literal["keyops_provisioned", "keyops_rotation"]] = {
    "apply": "keyops_provisioned",
    "provision": "keyops_provisioned",
    "rotate": "keyops_rotation",
}
#: By outcome of applied_keys, why a key was not rotated although nothing has failed.
_CAUSES = {"waiting": "its successor waits for a certificate", "overtaken": "another run has taken over"}


@dataclass(frozen=True)
class Subject:
    """A key, disk or file. Either attribute may be unknown; both are empty for a whole host."""

    location: str = ""
    key_id: str = ""

    @classmethod
    def of_row(cls, row: _KeyRow) -> Subject:
        """Return the subject of a row. That of a failed task may lack any member."""
        return cls(row.get("key") or "", row.get("key_id") or "")

    @property
    def name(self) -> str:
        return self.location or self.key_id


@dataclass(frozen=True)
class KeyOutcome:
    """One thing that has happened to a key; ``undone`` marks a problem that needs attention."""

    subject: Subject
    text: str
    undone: bool = False
    failure: Failure | None = None
    #: Whether it names a service that was not notified, or not checked.
    is_about_service: bool = False
    #: Whether that service was notified, and only its check is lacking.
    is_unchecked: bool = False
    is_lost: bool = False
    #: Whether its subject is a ``ca_file`` or ``crl_file``, and no key.
    is_about_file: bool = False
    #: Whether the key waits for a CA's approval.
    is_pending: bool = False
    #: Whether Ansible has reported the host as unreachable.
    is_unreachable: bool = False

    def find_connection_failure(self) -> Failure | None:
        """Return the failure if it is that the host did not answer, in the same form with and without batches."""
        if self.failure is None or self.subject.name:
            return None
        if self.is_unreachable:
            return unreachable_hosts.build_failure(self.failure.message)
        return self.failure if unreachable_hosts.is_unreachable(self.failure) else None


def read_outcomes(variables: Variables, steps: Sequence[str], failure: Failure | None) -> list[KeyOutcome]:
    """Return what these steps did on one host, including its ``failure`` and the failures of helper tasks."""
    outcomes: list[KeyOutcome] = []
    for step in steps:
        outcomes += _STEPS[step](variables)
    outcomes += _read_other_failures(variables, steps)
    if not any(outcome.failure for outcome in outcomes):
        outcomes += _read_final_failure(variables, steps)
    outcomes += _read_unreadable_lists(variables, steps, outcomes)
    outcomes += _read_host_failure(failure, outcomes)
    outcomes += _read_trust_files(variables, steps)
    outcomes += _read_notified_keys(variables, steps, outcomes)
    outcomes += _read_unchecked_services(variables, steps)
    outcomes += _read_services(variables, steps)
    return outcomes


def _list_apply_results(variables: Variables, steps: Sequence[str]) -> list[ApplyResult]:
    return [variables.get(_APPLY_RESULTS[step], {}) for step in steps if step in _APPLY_RESULTS]


def _describe_error(subject: Subject, text: str, error: ErrorRow) -> KeyOutcome:
    """Return the outcome of a key that has failed, with the error's class after ``text``."""
    return KeyOutcome(subject, f"{text} ({error['class']})", True, Failure.of_row(error))


def _describe_failure(failure: Failure) -> KeyOutcome:
    """Return the outcome of a task that has failed as a whole."""
    return KeyOutcome(Subject(), f"FAILED ({failure.error_class or 'see above'})", True, failure)


def _read_failure(result: FailureValues) -> Iterator[KeyOutcome]:
    """Yield an outcome if a task has failed, or could not reach the host."""
    if result.get("unreachable"):
        yield KeyOutcome(Subject(), "UNREACHABLE", True, Failure.read(result), is_unreachable=True)
    elif result.get("failed"):
        yield _describe_failure(Failure.read(result))


def _read_changes(result: RequestedValues | CardsResult, text: str) -> Iterator[KeyOutcome]:
    yield from _read_failure(result)
    for row in result.get("results") or ():
        if row.get("changed"):
            yield KeyOutcome(Subject.of_row(row), text)


def _read_generated(result: GeneratedValues) -> Iterator[KeyOutcome]:
    yield from _read_failure(result)
    for row in result.get("results") or ():
        if "lost" in (row.get("action"), row.get("state")):
            yield KeyOutcome(Subject.of_row(row), "LOST", True, is_lost=True)
        elif row.get("changed"):
            yield KeyOutcome(Subject.of_row(row), row["action"])


def _read_archived(result: ArchivedValues, only_certified: Collection[str] = ()) -> Iterator[KeyOutcome]:
    """Yield the outcomes of archiving. For the keys in ``only_certified``, a new record is not worth a mention."""
    yield from _read_failure(result)
    for row in result.get("results") or ():
        subject = Subject.of_row(row)
        refusal = row.get("refusal")
        if row.get("state") == "lost":
            yield KeyOutcome(subject, "LOST", True, is_lost=True)
        elif refusal:
            yield _describe_error(subject, "NOT archived", refusal)
        elif row.get("changed") and subject.location not in only_certified:
            yield KeyOutcome(subject, "archived")


def _list_other_results(variables: Variables, steps: Sequence[str]) -> Iterator[FailureValues | None]:
    """Yield the results of helper tasks, and those that a role fails for later."""
    if "archive" in steps:
        yield variables.get("__keyops_archived")
    if "deliver" in steps:
        yield variables.get("__keyops_exported")
    if "request" in steps:
        yield variables.get("__keyops_selected")
        yield variables.get("__keyops_requester_found")
        yield variables.get("__keyops_requester_certified")
    if "recover" in steps:
        yield variables.get("__keyops_known")
        yield variables.get("__keyops_pending")
        yield variables.get("__keyops_choice")
        yield variables.get("__keyops_requested")


def _read_other_failures(variables: Variables, steps: Sequence[str]) -> Iterator[KeyOutcome]:
    """Yield the failures that the readers of these steps leave out. Some may repeat what those have yielded."""
    for result in _list_other_results(variables, steps):
        if result and result.get("unreachable"):
            yield from _read_failure(result)
        elif result and (result.get("failed") or result.get("error_class")):
            yield _describe_failure(Failure.read(result))


def _list_service_reports(variables: Variables, steps: Sequence[str]) -> Iterator[ServicesReport]:
    """Yield the member ``services`` of each result of these steps."""
    for result in _list_apply_results(variables, steps):
        yield result.get("services", {})
    for step in steps:
        if step in ("rotate", "recover"):
            yield variables.get("__keyops_served", {}).get("services", {})


def _read_trust_files(variables: Variables, steps: Sequence[str]) -> Iterator[KeyOutcome]:
    """Yield each ``ca_file`` and ``crl_file`` that was written."""
    for report in _list_service_reports(variables, steps):
        for path in report.get("trust_files", ()):
            yield KeyOutcome(Subject(path), "updated", is_about_file=True)


def _read_notified_keys(variables: Variables, steps: Sequence[str], known: Sequence[KeyOutcome]) -> list[KeyOutcome]:
    """Return the keys whose reload is in doubt, and those for which the run has only completed a pending reload."""
    is_explained = any(outcome.is_about_file for outcome in known)  # a new CRL is no change of a key
    reported = {outcome.subject.location for outcome in known}
    outcomes = {}
    for report in _list_service_reports(variables, steps):
        for key in report.get("_loaded", ()):
            if not (is_explained or key in reported):
                outcomes[key] = KeyOutcome(Subject(key), "put into service")
        for key in report.get("_doubts", ()):
            outcomes[key] = KeyOutcome(Subject(key), "NOT confirmed in service", True)
    return list(outcomes.values())


def _read_unchecked_services(variables: Variables, steps: Sequence[str]) -> Iterator[KeyOutcome]:
    """Yield the services that were reloaded or restarted for a TLS key without ``verify``."""
    actions_by_key = {}
    for report in _list_service_reports(variables, steps):
        actions_by_key.update(report.get("_unchecked", {}))
    for key, actions in actions_by_key.items():
        for state in ("reloaded", "restarted"):
            names = " and ".join(action["name"] for action in actions if action["state"] == state)
            if names:
                yield KeyOutcome(
                    Subject(key), f"{names} {state}, not checked", is_about_service=True, is_unchecked=True
                )


def _read_services(variables: Variables, steps: Sequence[str]) -> Iterator[KeyOutcome]:
    """Yield the services that were not notified of their keys."""
    reasons = {}
    for report in _list_service_reports(variables, steps):
        reasons.update(report.get("not_notified", {}))
    for result in _list_apply_results(variables, steps):
        reasons.update(result.get("not_notified", {}))
    for key, services in reasons.items():
        for name, reason in services.items():
            yield KeyOutcome(Subject(key), f"{name} NOT notified ({reason})", is_about_service=True)


def _read_final_failure(variables: Variables, steps: Sequence[str]) -> Iterator[KeyOutcome]:
    """Yield the failure that ends the routine apply. It joins the keys' messages if those have any."""
    for result in _list_apply_results(variables, steps):
        if result.get("error_class"):
            yield _describe_failure(Failure.read(result))


def _read_unreadable_lists(variables: Variables, steps: Sequence[str], known: Sequence[KeyOutcome]) -> list[KeyOutcome]:
    """Return the failure for the lists that the routine apply has skipped, unless a known error includes it."""
    dumped = next((result.get("_unreadable_lists") for result in _list_apply_results(variables, steps)), None)
    if not dumped:
        return []
    failure = Failure.read(dumped)
    is_known = any(outcome.failure and failure.message in outcome.failure.message for outcome in known)
    return [] if is_known else [_describe_failure(failure)]


def _read_host_failure(failure: Failure | None, known: Sequence[KeyOutcome]) -> list[KeyOutcome]:
    """Return the failure that has stopped a host, unless it repeats a known error."""
    known_messages = [outcome.failure.message for outcome in known if outcome.failure]
    if failure is None or any(text and text in failure.message for text in known_messages):
        return []
    return [_describe_failure(failure)]


def _read_prepare(variables: Variables) -> Iterator[KeyOutcome]:
    """Yield an outcome if the role prepare, which touches no key, could not connect to the host."""
    first_contacts = (
        variables.get("__keyops_module_probe", {}),
        variables.get("__keyops_sudo", {}),
    )
    for result in first_contacts:
        if result.get("unreachable"):
            yield from _read_failure(result)


def _read_apply(result: ApplyResult) -> Iterator[KeyOutcome]:
    """Yield the outcomes of the roles apply, provision and rotate."""
    for key, key_id in result.get("_recovered", {}).items():
        yield KeyOutcome(Subject(key, key_id), "recovered")
    if "outcomes" not in result:
        yield from _read_failure(result)
    for failure in result.get("failures", ()):
        yield _describe_failure(Failure.read(failure))
    for key in result.get("_new_passphrases", ()):
        yield KeyOutcome(Subject(key), "re-encrypted")

    errors = {key: row["error"] for key, row in result.get("outcomes", {}).items() if row["error"]}
    explained = set()
    for outcome in _read_upkeep_steps(result):
        error = errors.get(outcome.subject.location)
        if outcome.undone and error:
            explained.add(outcome.subject.location)
            yield replace(outcome, failure=outcome.failure or Failure.of_row(error), is_pending=False)
        else:
            yield outcome
    yield from _read_disks(result.get("disks", ()))
    yield from _read_renewals(result, explained)


def _read_upkeep_steps(result: ApplyResult) -> Iterator[KeyOutcome]:
    """Yield the outcomes of generating, archiving and certifying keys."""
    certificate_rows: list[key_certificate.Row] = result.get("certified", {}).get("results") or []
    certified = {row["key"] for row in certificate_rows if row["changed"]}
    only_certified = {key for key in result.get("_only_new_certificates", ()) if key in certified}
    yield from _read_generated(result.get("generated", {}))
    yield from _read_archived(result.get("archived", {}), only_certified)
    yield from _read_changes(result.get("requested", {}), "given a CSR")
    for row in certificate_rows:
        subject = Subject.of_row(row)
        pending = _describe_pending(row.get("held"))
        if pending:
            yield KeyOutcome(subject, f"NOT certified ({pending})", True, is_pending=True)
        elif row["problem"]:
            yield KeyOutcome(subject, "certified" if row["changed"] else "NOT certified", not row["changed"])


def _describe_pending(held: key_certificate.HeldRow | None) -> str | None:
    """Describe a request that waits for the CA's approval; return None if there is no such request."""
    if held and held["state"] == PENDING:
        return f"request {held['reference']} waits for the CA's approval"
    return None


def _read_archive(variables: Variables) -> Iterator[KeyOutcome]:
    yield from _read_archived(variables.get("__keyops_archived", {}))
    disks = variables.get("__keyops_archived_disks", {})
    yield from _read_failure(disks)
    yield from _read_disks(disks.get("results") or ())


def _read_disks(rows: Iterable[disk_keys.Row]) -> Iterator[KeyOutcome]:
    """Yield what has happened to each disk, and what is wrong with it."""
    for row in rows:
        subject = Subject.of_row(row)
        error = row["error"]
        if row["changed"]:
            yield KeyOutcome(subject, _DISK_ACTIONS[row["action"]])
        if row["state"] in _DISK_PROBLEMS:
            yield KeyOutcome(subject, _DISK_PROBLEMS[row["state"]], True, Failure.of_row(error) if error else None)
        elif error:
            yield _describe_error(subject, "FAILED", error)


def _read_renewals(result: ApplyResult, explained: Collection[str]) -> Iterator[KeyOutcome]:
    """Yield the outcomes of rotating keys and renewing certificates, and the failures that are not ``explained``."""
    for old in result.get("removed", ()):
        yield KeyOutcome(Subject.of_row(old), "removed")

    outcomes = result.get("outcomes", {})
    rows = {row["key"]: row for row in result.get("results", ())} if "outcomes" in result else {}
    subjects = {key: Subject.of_row(row) for key, row in rows.items()}
    for key in dict.fromkeys([*rows, *outcomes]):
        subject = subjects.get(key, Subject(key))
        outcome = outcomes.get(key, {})
        error = outcome.get("error")
        state = rows[key]["state"] if key in rows else None
        if state not in ("current", None) or not error:
            request = _find_renewal_request(rows[key]) if key in rows else None
            if state or outcome["key_id"] or outcome["outcome"] == "renewed":  # an outage leaves no row
                yield from _read_rotated_key(subject, state, outcome, request)
        elif key in result.get("services", {}).get("errors", ()):
            yield _describe_error(subject, "NOT confirmed in service", error)
        elif error["class"] == KeyLost.__name__ and key not in explained:
            yield KeyOutcome(subject, "MISSING", True, Failure.of_row(error))
        elif key not in explained:
            yield _describe_error(subject, "FAILED", error)
    for key, action in result.get("recorded", {}).items():
        text = "archived again" if action == "archived" else "added to the signing register"
        yield KeyOutcome(subjects.get(key, Subject(key)), text)


def _find_renewal_request(row: key_rotation_info.Row) -> str | None:
    """Return the reason that ``keyops_renew_before`` has given for a key, if any."""
    return next((text for text in row.get("reasons", ()) if text.startswith(INSTALLED_BEFORE_TEXT)), None)


def _read_rotated_key(
    found: Subject, state: str | None, outcome: OutcomeRow, renewal_request: str | None
) -> Iterator[KeyOutcome]:
    """Yield what has happened to a key that the rotation has found in ``state``, if anything."""
    in_use = replace(found, key_id=outcome.get("key_id") or found.key_id)
    error = outcome.get("error")
    if outcome.get("outcome") == "rotated":
        yield KeyOutcome(in_use, "rotated")
    elif outcome.get("outcome") == "renewed":
        yield KeyOutcome(found, f"renewed ({renewal_request})" if renewal_request else "renewed")
    elif renewal_request and state == "current" and not outcome:
        yield KeyOutcome(found, "NOT renewed (see the warning)")
    elif error and outcome["key_id"]:
        yield _describe_error(in_use, "switched, but NOT confirmed in service", error)
    elif outcome.get("doubt"):
        yield KeyOutcome(in_use, "NOT confirmed in service", True)
    elif outcome.get("outcome") not in ("delivered", "unconfirmed", "unobserved"):
        problem = _describe_unrotated(state, outcome)
        is_pending = bool(_describe_pending(outcome.get("held")))
        if problem:
            yield KeyOutcome(found, problem, True, Failure.of_row(error) if error else None, is_pending=is_pending)


def _describe_unrotated(state: str | None, outcome: OutcomeRow) -> str | None:
    """Return why a key needs attention after a rotation that has not replaced it, or None if it needs none."""
    if state == "missing":
        return "MISSING"
    if state == "current" and not outcome:
        return None
    if outcome.get("waits_for"):
        return f"NOT rotated (it waits for {join_first(outcome['waits_for'], 1)})"

    error = outcome.get("error")
    if state == "shared":
        cause = "other hosts share it"
    elif error:
        cause = error["class"]
    else:
        cause = _describe_pending(outcome.get("held")) or _CAUSES.get(outcome.get("outcome", ""), "see above")
    if state in ("current", None):
        return f"FAILED ({cause})"
    return f"NOT {'renewed' if state == 'renew' else 'rotated'} ({cause})"


def _read_deliver(variables: Variables) -> Iterator[KeyOutcome]:
    """Yield the outcomes of exporting keys to their owners, and of deleting the host's copies."""
    result = variables.get("__keyops_delivered", {})
    yield from _read_failure(result)
    yield from _read_exports(result.get("results") or ())
    yield from _read_changes(variables.get("__keyops_cards", {}), "given its certificate")
    yield from _read_generated(variables.get("__keyops_cleared", {}))


def _read_exports(rows: Iterable[key_export.Row]) -> Iterator[KeyOutcome]:
    for row in rows:
        if not row["changed"]:
            continue
        verb = "exported to"
        if row["action"] == "adjusted":
            verb = "given new permissions in" if row["digest"] else "given more certificates on"
        for key in row["keys"]:
            yield KeyOutcome(Subject.of_row(key), f"{verb} {row['dest']}")


def _read_request(variables: Variables) -> Iterator[KeyOutcome]:
    """Yield an outcome for each key whose recovery the host has requested, and one if that task has failed."""
    last_request = variables.get("keyops_request", {})
    yield from _read_failure(last_request)
    for request in variables.get("__keyops_requests_by_owner", [last_request]):
        for row in request.get("results") or ():
            yield KeyOutcome(Subject(key_id=row["key_id"]), "requested")


def _read_recover(variables: Variables) -> Iterator[KeyOutcome]:
    """Yield an outcome for each key that the host has recovered, and one for each recovery that has failed."""
    for recovery in variables.get("__keyops_recoveries_by_owner") or [variables.get("__keyops_recovery", {})]:
        yield from _read_failure(recovery)
        yield from _read_recovered_keys(recovery.get("results") or ())


def _read_recovered_keys(rows: Iterable[key_recovery.Row]) -> Iterator[KeyOutcome]:
    reported = [row for row in rows if row.get("refusal") or row.get("changed")]
    counts = Counter(row.get("key") for row in reported)
    for row in reported:
        subject = Subject.of_row(row)
        if subject.location and counts[subject.location] > 1:  # several identities of one age file
            subject = replace(subject, location=age_locations.locate(subject.location, subject.key_id))
        refusal = row.get("refusal")
        yield _describe_error(subject, "NOT recovered", refusal) if refusal else KeyOutcome(subject, "recovered")


def _read_decrypt(result: DecryptionResult) -> Iterator[KeyOutcome]:
    """Yield for each key of a data recovery how many mails and files it has decrypted."""
    yield from _read_failure(result)
    totals: Counter[str] = Counter()
    for row in result.get("results") or ():
        totals.update(row.get("key_ids") or {})
    for key_id, total in sorted(totals.items()):
        yield KeyOutcome(Subject(key_id=key_id), f"used to decrypt {total} item(s)")


_STEPS: dict[str, Callable[[Variables], Iterator[KeyOutcome]]] = {
    "prepare": _read_prepare,
    "apply": lambda variables: _read_apply(variables.get("keyops_provisioned", {})),
    "provision": lambda variables: _read_apply(variables.get("keyops_provisioned", {})),
    "archive": _read_archive,
    "rotate": lambda variables: _read_apply(variables.get("keyops_rotation", {})),
    "deliver": _read_deliver,
    "request": _read_request,
    "recover": _read_recover,
    "decrypt": lambda variables: _read_decrypt(variables.get("__keyops_data_recovered", {})),
}
