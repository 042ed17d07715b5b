# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide how services are notified of new keys, and what follows from their state afterwards.

A notification has one or two rounds. In the second, the services are notified of the keys that were restored.

- A service that is running is reloaded or restarted, and must be running afterwards. So must one that an earlier
  notification has left down. Any other stopped service stays stopped.
- The same holds for the parts of a notified unit that has no process (service_states.py). A part to which systemd
  does not pass the action on is reported as not notified, unless ``verify`` decides.
- If a reload or restart fails, a service does not come back, or ``verify`` fails, the previous key and certificate are
  restored, but never a banned key or a revoked or expired certificate. If the vault fails, its answer from before the
  switch counts.
- An unknown service, a unit that cannot reload or does not finish reloading, and a failure in the user's own tasks
  say nothing about the key. It stays, and remains pending.
- So it does while an action that has missed its deadline may still be running. earlier_actions.py finds its outcome.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypedDict

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import CertificateRefused, ServiceError
from ....module_utils._base.formats import times
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.common import ErrorRow, MessageRow
from ....module_utils._protocol.key_services import ActionRecord, Previous, Row
from ..._certificates import issued
from ..._state.ledger import certificate_standing, standing
from ..._state.ledger.certificate_chains import Leaf
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.vault.contract import Vault
from . import service_states, unreloadable_units
from .service_states import Observation, ServiceResult, State

#: In seconds, the pauses between the queries of a unit that is reloading.
RELOAD_PAUSES = (1, 2, 4, 8, 15, 30)
_STILL_RELOADING = f"is still reloading after {sum(RELOAD_PAUSES)} seconds"
_AFTER_DEADLINE = (
    "End the action if it is stuck, or raise keyops_step_timeout if the service needs more time "
    "(in the job's variables, if they set it). "
    "A later run finds out whether it has failed"
)


#: By the ID of each key that this run has found in use and not banned, its unrevoked certificates in hexadecimal DER.
Cleared = Mapping[str, Sequence[str]]


class Action(TypedDict):
    """The options of ``ansible.builtin.service`` for one service."""

    name: str
    state: str


class Notification(TypedDict):
    """The state of a notification, which each call of key_services passes to the next."""

    #: The keys of the present round.
    pending: list[Row]
    #: By key reference, the services and their parts that must be running after this round.
    expected: dict[str, list[str]]
    #: By service name, its parts that must be running after this round.
    parts: dict[str, list[str]]
    #: By service name, why the service manager cannot report its state.
    unknown: dict[str, str]
    #: The running units that are to be reloaded in this round, although systemd cannot do that. They get no action.
    unreloadable: list[str]
    #: By service name, why it gets no action in this round: an earlier one is running, or its query is overdue.
    busy: dict[str, str]
    #: By service name, the keys with which an earlier action has failed. It gets no action in this round either.
    failed_earlier: dict[str, list[str]]
    #: The planned actions that an earlier notification has already carried out.
    succeeded_earlier: list[Action]
    #: The services that have missed a deadline in any round, or were still busy with an earlier action.
    slow: list[str]
    #: The services whose actions have returned in an earlier round.
    ended: list[str]
    #: By key reference and unit, the actions that the host has on record.
    records: dict[str, dict[str, ActionRecord]]
    #: By unit, its stamp before this round.
    stamps: dict[str, str]
    #: The keys of the present round that have no ``verify``.
    unverified: list[str]
    #: By key reference and service name, why a service was not notified.
    not_notified: dict[str, dict[str, str]]
    #: The keys with which the services were observed, without a restore.
    confirmed: list[str]
    #: Those of them whose services were seen with the installed certificate.
    seen: list[str]
    #: Those of them whose services are stopped, and whose old key could be restored.
    stopped: list[str]
    #: By key reference, why its services may still use the old key or certificate, although nothing has failed.
    doubts: dict[str, MessageRow]
    #: The units that the present round restarts.
    restarted: list[str]
    #: The keys whose previous version was restored.
    restored: list[str]
    #: The restored keys with which the services work again.
    recovered: list[str]
    errors: dict[str, ErrorRow]
    #: Whether a service has not come back.
    down: bool


@dataclass(frozen=True)
class Round:
    """What has happened in one round.

    Attributes:
        failures: By service name, the message of each failed reload or restart.
        after: The final state of the services that must be running.
        skipped: The units that were not notified, because they did not finish an earlier reload.
        exited: The units that have exited since they were notified, and that systemd has restarted.
        task_failure: Why the user's tasks or handlers have failed, if they have.
        overdue: By service name, the message of each reload or restart that has missed its deadline.
        unanswered: The same for the queries afterwards.
    """

    failures: Mapping[str, str]
    after: Mapping[str, Observation]
    skipped: Collection[str] = ()
    exited: Collection[str] = ()
    task_failure: str | None = None
    overdue: Mapping[str, str] = field(default_factory=dict)
    unanswered: Mapping[str, str] = field(default_factory=dict)

    def get_state(self, unit: str) -> State:
        """Return a unit's final state."""
        return self.after.get(unit, Observation(State.UNKNOWN)).state

    def is_up(self, unit: str) -> bool:
        """Return whether a unit is running or reloading in the end."""
        return self.get_state(unit) in (State.RUNNING, State.RELOADING)


@dataclass(frozen=True)
class Verdict:
    """The outcome of one key's notification, before ``verify``.

    Attributes:
        failures: What has failed; empty after a success.
        blames_key: A service may have rejected the key.
        is_down: A service is not running.
        is_stopped: All of the key's services were stopped beforehand.
        verifies: Whether ``verify`` applies.
        is_undecided: The only failures are missed deadlines, so the services may work.
        remedy: The steps that the failures offer.
    """

    failures: tuple[str, ...]
    blames_key: bool
    is_down: bool
    is_stopped: bool
    verifies: bool
    is_undecided: bool
    remedy: Remedy = remedies.NONE


@dataclass(frozen=True)
class _Units:
    """The services and parts of one key, by whether a round can show that they work.

    Attributes:
        late: By name, the message of each that has missed a deadline, or is busy with an earlier action.
        undecided: Those of the late units and their parts that must be running.
        unknown: By name, why the service manager cannot report a service's state.
        expected: All others that must be running.
    """

    late: Mapping[str, str]
    undecided: Sequence[str]
    unknown: Mapping[str, str]
    expected: Sequence[str]


@dataclass(frozen=True)
class _Faults:
    """The units of one key that a round has found at fault.

    Attributes:
        skipped: Those that were not notified, because they did not finish an earlier reload.
        unfinished: Those that are still reloading.
        failed: The name and the message of each whose reload or restart has failed.
        crashing: Those that have exited, and that systemd has restarted.
    """

    skipped: Sequence[str]
    unfinished: Sequence[str]
    failed: Sequence[tuple[str, str]]
    stopped: Sequence[str]
    crashing: Sequence[str]


def start(rows: list[Row]) -> Notification:
    """Return the state before the first round."""
    return Notification(
        pending=[row for row in rows if row["pending"]],
        expected={},
        parts={},
        unknown={},
        unreloadable=[],
        busy={},
        failed_earlier={},
        succeeded_earlier=[],
        slow=[],
        ended=[],
        records={},
        stamps={},
        unverified=[],
        not_notified={},
        confirmed=[],
        seen=[],
        stopped=[],
        doubts={},
        restarted=[],
        restored=[],
        recovered=[],
        errors={row["key"]: row["error"] for row in rows if row["error"]},
        down=False,
    )


def list_services(rows: list[Row]) -> list[str]:
    """Return the distinct services of these keys."""
    names = []
    for row in rows:
        names += [*row["reload"], *row["restart"]]
    return list(dict.fromkeys(names))


def list_notified(notification: Notification) -> list[Row]:
    """Return the keys of the present round whose services are notified, and not only checked."""
    return [row for row in notification["pending"] if not row["only_check"]]


def list_unverified_services(notification: Notification) -> list[str]:
    """Return the services and parts that must be running for a key that has no ``verify``."""
    names = []
    for key in notification["unverified"]:
        names += notification["expected"][key]
    return list(dict.fromkeys(names))


def note_parts(notification: Notification, parts: Mapping[str, list[str]]) -> None:
    """Record which of each service's parts must be running afterwards."""
    expected: set[str] = set()
    for names in notification["expected"].values():
        expected.update(names)
    expected.difference_update(notification["unknown"])
    notification["parts"] = {name: sorted(expected.intersection(units)) for name, units in parts.items()}


def list_expected_parts(notification: Notification, services: Iterable[str]) -> list[str]:
    """Return the distinct parts of these services that must be running afterwards."""
    parts: list[str] = []
    for name in services:
        parts += notification["parts"].get(name, ())
    return list(dict.fromkeys(parts))


def list_reached_units(actions: Iterable[Action], results: Mapping[str, ServiceResult]) -> list[str]:
    """Return the units that these actions reload or restart, directly or because systemd passes them on."""
    units = []
    for action in actions:
        units += service_states.list_reached_units(action["name"], action["state"], results)
    return units


def note_unreached_parts(notification: Notification, reached: Collection[str]) -> None:
    """Record and report the parts of notified services that no action reaches, for keys without ``verify``."""
    for row in notification["pending"]:
        if row["key"] not in notification["unverified"]:
            continue
        for name in list_services([row]):
            unreached = [part for part in list_expected_parts(notification, [name]) if part not in reached]
            if name in reached and unreached:
                _note_not_notified(notification, row, unreached, f"systemd does not pass it on from {name}")
                parts = ", ".join(unreached)
                cause = (
                    f"{row['key']}: systemd does not pass the reload or restart of {name} on to {parts}, "
                    "which may still use the previous key or certificate"
                )
                messages.report(Message("service-part-not-notified", cause, place=row["key"]))


def note_unready_keys(notification: Notification, rows: list[Row]) -> None:
    """Record the services that are not notified because they could not load their key."""
    for row in rows:
        if row["error"]:
            _note_not_notified(notification, row, list_services([row]), "the key's files have a problem")
        elif row["key_id"] and not row["version"]:
            _note_not_notified(notification, row, list_services([row]), "the key has no matching certificate")


def note_unreloadable_units(notification: Notification, results: Mapping[str, ServiceResult]) -> None:
    """Record the units that the pending keys would reload in vain."""
    rows = list_notified(notification)
    restarted = {name for row in rows for name in row["restart"]}
    notification["unreloadable"] = unreloadable_units.select(list_services(rows), restarted, results.__getitem__)


def note_idle_services(notification: Notification, before: Mapping[str, Observation]) -> None:
    """Record the services of the pending keys for which no action is planned."""
    reasons = {State.UNKNOWN: "it is unknown", State.FAILED: "it had failed before"}
    notified = {action["name"] for action in plan_actions(notification, before)}
    for row in list_notified(notification):
        for name in list_services([row]):
            if name in notification["unreloadable"]:
                _note_not_notified(notification, row, [name], "systemd cannot reload it")
            elif name not in notified:
                _note_not_notified(notification, row, [name], reasons.get(before[name].state, "it is stopped"))


def note_skipped_services(notification: Notification, row: Row, outcome: Round) -> None:
    """Record the services of a key whose action could not be taken."""
    skipped = [name for name in list_services([row]) if name in outcome.skipped]
    _note_not_notified(notification, row, skipped, f"it {_STILL_RELOADING}")
    for name, message in {**notification["busy"], **outcome.overdue}.items():
        if name in list_services([row]):
            _note_not_notified(notification, row, [name], f"it {message}")


def _note_not_notified(notification: Notification, row: Row, names: list[str], reason: str) -> None:
    for name in names:
        notification["not_notified"].setdefault(row["key"], {})[name] = reason


def plan_actions(notification: Notification, before: Mapping[str, Observation]) -> list[Action]:
    """Return one action for each service that must be running afterwards, and for each such part that is down."""
    expected = set()
    restarted = set()
    for row in list_notified(notification):
        expected.update(notification["expected"][row["key"]])
        restarted.update(row["restart"])

    actions = []
    for name in list_services(list_notified(notification)):
        if name in expected and name not in notification["unknown"] and name not in notification["unreloadable"]:
            can_reload = before[name].state in (State.RUNNING, State.RELOADING) and name not in restarted
            actions.append(Action(name=name, state="reloaded" if can_reload else "restarted"))

    requested = [action["name"] for action in actions]
    for part in list_expected_parts(notification, requested):
        # systemd passes an action on only to the parts that are running.
        if part not in requested and before[part].state in (State.STOPPED, State.FAILED):
            actions.append(Action(name=part, state="restarted"))
    return actions


def read_round(observed: Mapping[str, Any]) -> Round:
    """Return the round that the option ``observed`` describes."""
    return Round(
        failures=service_states.read_failures(observed["actions"]),
        after=service_states.read_states(observed["after"]),
        skipped=[name for name, reply in observed["actions"].items() if service_states.is_reloading(reply)],
        exited=observed.get("exited", ()),
        task_failure=observed["failure"],
        overdue=service_states.read_overdue(observed["actions"]),
        unanswered=service_states.read_overdue(observed["after"]),
    )


def evaluate(row: Row, notification: Notification, outcome: Round) -> Verdict:
    """Return the outcome of one key's notification.

    1. Set aside the units about which the round shows nothing, because they are late or unknown.
    2. Find the faults of the others.
    3. Describe the faults, and then the missed deadlines.
    """
    units = _sort_units(row, notification, outcome)  # 1
    faults = _find_faults(row["key"], units, notification, outcome)  # 2

    texts = _describe_faults(units.unknown, faults)  # 3
    remedy = _offer_installation() if units.unknown else remedies.NONE
    unreloadable = [name for name in row["reload"] if name in notification["unreloadable"]]
    if unreloadable:
        restart = unreloadable_units.offer_restart(row["key"], unreloadable)
        texts.append(f"systemd cannot reload {', '.join(unreloadable)}, which has not read the new files. {restart}")
        remedy += restart
    if outcome.task_failure:
        texts.append(outcome.task_failure)
    is_undecided = bool(units.late) and not texts
    if units.late:
        findings = "; ".join(f"{name} {message}" for name, message in units.late.items())
        texts.append(f"{findings}. {_AFTER_DEADLINE}")

    is_down = bool(faults.stopped or faults.crashing)
    blames_key = bool(faults.failed) or is_down
    return Verdict(
        tuple(texts),
        blames_key=blames_key,
        is_down=is_down or not all(outcome.is_up(name) for name in units.undecided),
        is_stopped=bool(list_services([row])) and not units.expected,
        verifies=not (units.unknown or units.late or unreloadable or faults.skipped or blames_key),
        is_undecided=is_undecided,
        remedy=remedy,
    )


def _sort_units(row: Row, notification: Notification, outcome: Round) -> _Units:
    """Sort a key's services and their parts by whether the round can show that they work."""
    services = list_services([row])
    required = notification["expected"].get(row["key"], [])
    late = {**outcome.unanswered, **outcome.overdue, **notification["busy"]}
    late = {name: message for name, message in late.items() if name in (*services, *required)}
    undecided = [*late, *list_expected_parts(notification, late)]
    unknown = [name for name in services if name in notification["unknown"] and name not in late]
    return _Units(
        late=late,
        undecided=[name for name in required if name in undecided],
        unknown={name: notification["unknown"][name] for name in unknown},
        expected=[name for name in required if name not in unknown and name not in undecided],
    )


def _find_faults(key: str, units: _Units, notification: Notification, outcome: Round) -> _Faults:
    """Return what has gone wrong with a key's units. A failed action counts even if its unit is late."""
    required = notification["expected"].get(key, [])
    failures = {**dict.fromkeys(notification["failed_earlier"], "after a run had stopped waiting"), **outcome.failures}
    failed = [(name, failures[name]) for name in required if name in failures and name not in units.unknown]
    skipped = [name for name in units.expected if name in outcome.skipped]
    stopped = [name for name in units.expected if not outcome.is_up(name)]
    crashing = [name for name in units.expected if name in outcome.exited and name not in stopped]
    unfinished = []
    if key in notification["unverified"]:  # otherwise, verify shows whether the reload has taken effect
        reloading = [name for name in units.expected if outcome.get_state(name) is State.RELOADING]
        unfinished = [name for name in reloading if name not in skipped]
    return _Faults(skipped=skipped, unfinished=unfinished, failed=failed, stopped=stopped, crashing=crashing)


def _offer_installation() -> Remedy:
    return offer("install it, or correct its name", "correct")


def _describe_faults(unknown: Mapping[str, str], faults: _Faults) -> list[str]:
    """Return a message for each unknown service and each fault."""
    texts = []
    for name, reason in unknown.items():
        texts.append(f"the service {name} cannot be notified ({reason}); {_offer_installation()}")
    for name in faults.skipped:
        texts.append(f"the service {name} cannot be notified (it {_STILL_RELOADING}); restart it if it is stuck")
    for name in faults.unfinished:
        texts.append(f"{name} {_STILL_RELOADING}; restart it if it is stuck")
    for name, failure in faults.failed:
        texts.append(f"the reload or restart of {name} failed ({failure})")
    for name in faults.stopped:
        texts.append(f"{name} is not running")
    for name in faults.crashing:
        texts.append(f"{name} is not running steadily (it has exited, and systemd has restarted it)")
    return texts


def find_restore_obstacle(previous: Previous, vault: Vault | None, cleared: Cleared | None = None) -> str | None:
    """Return why a previous key or certificate must not be used again, or None.

    ``cleared`` stands in for a vault that has failed.
    """
    if cleared is not None and previous["key_id"] not in cleared:
        return "the vault has failed, so the previous key may be banned"
    if standing.find_banned(vault, [previous["key_id"]]):
        return "the previous key is banned as compromised"
    if not previous["certificate"]:
        return None

    try:
        certificate = issued.read(previous["certificate"])
    except CertificateRefused:
        return "the previous certificate is unreadable"
    if certificate.validity[1] <= times.now():
        return "the previous certificate has expired"
    if cleared is not None and certificate.facts.der.hex() not in cleared[previous["key_id"]]:
        return "the vault has failed, so the previous certificate may be revoked"
    leaf = Leaf.of(certificate.parts)
    cause = certificate_standing.find_revoked(vault, [leaf]).get(leaf)
    if cause is RevocationCause.OWN:
        return "the previous certificate is revoked"
    if cause is RevocationCause.OF_CA:
        return "the previous certificate is from a banned or revoked CA"
    return None


def add_error(notification: Notification, key: str, text: str, remedy: Remedy = remedies.NONE) -> None:
    """Add a sentence, and any remedy, to the key's error."""
    earlier = notification["errors"].get(key)
    message = f"{earlier['message']}. {text}" if earlier else f"{key}: {text}"
    notification["errors"][key] = ServiceError(message, remedies.read(earlier or {}) + remedy).build_row()
