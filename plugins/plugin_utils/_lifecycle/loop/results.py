# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fold a history into the result of a role. The summary, ``keyops_result`` and a job's statistics read only that."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypedDict, cast

from ....module_utils._base import remedies
from ....module_utils._base.errors import KeyLost
from ....module_utils._base.remedies import Remedy
from ..._ansible.failures import Failure, FailureValues
from ..rotation.actions import Scope
from . import table
from .details import OperationRows
from .history import HOST, Event, History, Move, Place, Step

if TYPE_CHECKING:
    from ....module_utils._protocol import disk_keys
    from ....module_utils._protocol.common import ErrorRow, MessageRow, RemedyRow
    from ....module_utils._protocol.key_certificate import HeldRow
    from ....module_utils._protocol.key_rotation_info import OldKeyRow, Row
    from ..provisioning.pass_results import ArchivedValues, CertifiedValues, GeneratedValues, RequestedValues


#: How the error of one key may begin, and how that reads for several.
_OPENINGS = {"No certificate for {}: ": "No certificate for {}: ", "{} was not generated: ": "{} were not generated: "}


class OutcomeRow(TypedDict, total=False):
    """What a run has done with one key. The first three members are always present; the others are ``Details``."""

    outcome: str
    #: The ID of the key that this run has activated, and not replaced with the old one again.
    key_id: str | None
    error: ErrorRow | None
    held: HeldRow
    awaited_request: str
    waits_for: list[str]
    doubt: MessageRow


class KeyValues(TypedDict, total=False):
    """The return values that applied_keys documents, and those for the summary and the statistics."""

    generated: GeneratedValues
    archived: ArchivedValues
    requested: RequestedValues
    certified: CertifiedValues
    outcomes: dict[str, OutcomeRow]
    results: list[Row]
    key_ids: dict[str, bool]
    lost: str | None
    expires: dict[str, str | None]
    switched: list[str]
    removed: list[OldKeyRow]
    not_notified: dict[str, dict[str, str]]
    recorded: dict[str, str]
    disks: list[disk_keys.Row]
    instructions: list[str]
    remedies: list[RemedyRow]
    #: Those that belong to no single key or disk.
    failures: list[FailureValues]
    #: The keys in whose existing archive records nothing but the certificates has changed.
    _only_new_certificates: list[str]
    _new_passphrases: list[str]
    #: The keys whose renewal a later task has yet to complete.
    _unfinished: list[str]


def stop_host(failure: Failure) -> Event:
    """Return the event for a failure of the host, of its options or of the vault."""
    return Event(Move(HOST, Step.EVALUATE), error={**failure.build_row(), "class": failure.error_class}, stops=True)


def note_failure(step: Step, failure: Failure) -> Event:
    """Return the event for a failure that belongs to no key, and that stops nothing."""
    return Event(Move(HOST, step), error=failure.build_row())


def find_host_failure(history: History) -> Failure | None:
    """Return the failure that has stopped the host, if any."""
    return Failure.join([Failure.of_row(event.error) for event in history.of(HOST) if event.stops and event.error])


def fold(history: History, scope: Scope) -> tuple[KeyValues, Failure | None]:
    """Return the values for all events so far, and the failure if there is any."""
    outcomes = {key: row for key in history.list_keys() if (row := _build_outcome(history, key))}
    values = KeyValues(outcomes=outcomes)
    if scope.provides:
        values.update(_fold_upkeep(history))
    if scope.renews and history.of(HOST, Step.FIND):
        values.update(_fold_renewals(history))

    of_host = [event for event in history.of(HOST) if event.error]
    errors = {key: row["error"] for key, row in outcomes.items() if row["error"]}
    errors.update({event.move.subject: event.error for event in of_host if event.move.subject and event.error})
    general = [Failure.of_row(event.error) for event in of_host if event.error and not event.move.subject]
    failure = _join_failures(find_host_failure(history), errors, general)

    steps = [
        step for key in history.list_keys() for event in history.of(key) for step in event.details.get("remedies", ())
    ]
    optional: Mapping[str, Any] = {
        "failures": [found.dump() for found in general],
        "disks": history.read(HOST).get("disks"),
        "remedies": remedies.list_steps([Remedy(steps=(*(failure.remedies if failure else ()), *steps))]),
        **_fold_notes(history),
    }
    return cast(KeyValues, {**values, **{name: value for name, value in optional.items() if value}}), failure


def _fold_notes(history: History) -> KeyValues:
    """Return what the summary says about single keys, apart from their outcomes."""
    details = {key: history.read(key) for key in history.list_keys()}
    return KeyValues(
        not_notified={key: own["not_notified"] for key, own in details.items() if own.get("not_notified")},
        recorded={key: own["recorded"] for key, own in details.items() if "recorded" in own},
        instructions=[own["instruction"] for own in details.values() if "instruction" in own],
        _new_passphrases=[key for key, own in details.items() if own.get("is_reencrypted")],
    )


def _join_failures(of_host: Failure | None, errors: Mapping[str, ErrorRow], general: list[Failure]) -> Failure | None:
    """Return one failure. Lost keys come last, because their message ends with a command."""
    lost = {key: error for key, error in errors.items() if error["class"] == KeyLost.__name__}
    others = _share_causes({key: error for key, error in errors.items() if key not in lost})
    parts = [of_host, Failure.of_keys(others) if others else None, *general, Failure.of_keys(lost) if lost else None]
    return Failure.join([part for part in parts if part])


def _share_causes(errors: Mapping[str, ErrorRow]) -> dict[str, ErrorRow]:
    """Return the errors with one message for all keys that lack the same thing for the same cause."""
    keys_by_cause: dict[tuple[str, str], list[str]] = {}
    for key, error in errors.items():
        for of_one, of_several in _OPENINGS.items():
            opening, _, cause = error["message"].partition(of_one.format(key))
            if cause and not opening:
                keys_by_cause.setdefault((of_several, cause), []).append(key)
    shared = dict(errors)
    for (opening, cause), keys in keys_by_cause.items():
        for key in keys if len(keys) > 1 else ():
            shared[key] = {**errors[key], "message": opening.format(", ".join(keys)) + cause}
    return shared


def read_outcome(history: History, key: str) -> str:
    """Return what has become of a key, as applied_keys documents it; empty if it was left as it is."""
    return "failed" if history.find_error(key) else history.read(key).get("outcome", "")


def list_replaced(outcomes: Mapping[str, OutcomeRow]) -> list[str]:
    """Return the keys that have been rotated or renewed, or would be."""
    return [key for key, row in outcomes.items() if row["outcome"] in ("rotated", "renewed")]


def list_found(history: History) -> list[Row]:
    """Return the keys as the run has found them, apart from the new ones."""
    return [row for key in history.list_keys() if (row := history.read(key).get("found"))]


def _build_outcome(history: History, key: str) -> OutcomeRow | None:
    outcome = read_outcome(history, key)
    if not outcome:
        return None
    row: dict[str, Any] = {
        "outcome": outcome,
        "key_id": _find_activated(history, key),
        "error": history.find_error(key),
    }
    details: Mapping[str, Any] = history.read(key)
    row.update({name: details[name] for name in ("held", "awaited_request", "waits_for", "doubt") if details.get(name)})
    return cast(OutcomeRow, row)


def _find_activated(history: History, key: str) -> str | None:
    """Return the ID of the key that this run has put in use and left there. A predicted switch has none."""
    key_id = None
    for event in history.of(key, Step.SWITCH, Step.SERVE, Step.FINISH):
        if event.details.get("is_restored") or (event.is_predicted and event.move.place is Place.SUCCESSOR):
            key_id = None
        elif event.changed and event.key_id:
            key_id = event.key_id
    return key_id


def merge_rows(events: Iterable[Event]) -> OperationRows:
    """Return each operation's rows. A key keeps the row that has changed it, unless an errand has answered since."""
    merged: dict[Any, dict[str, Any]] = {name: {} for name in ("generated", "archived", "requested", "certified")}
    for event in events:
        for name, rows in event.details.get("rows", {}).items():
            for row in rows:
                if event.move.step is Step.ORDER or not merged[name].get(row["key"], {}).get("changed"):
                    merged[name][row["key"]] = row
    return {name: list(rows.values()) for name, rows in merged.items()}


def _fold_upkeep(history: History) -> KeyValues:
    values: dict[str, Any] = {name: {"results": rows} for name, rows in merge_rows(history.events).items()}
    for operation in values.values():
        operation["changed"] = any(row["changed"] for row in operation["results"])
    of_host = history.read(HOST)
    if "matches" in of_host:
        values["archived"]["matches"] = of_host["matches"]
    only_certified = [key for event in history.of(HOST) for key in event.details.get("only_new_certificates", ())]
    if only_certified:
        values["_only_new_certificates"] = only_certified
    return cast(KeyValues, values)


def _fold_renewals(history: History) -> KeyValues:
    of_host = history.read(HOST)
    keys = history.list_keys()
    values = KeyValues(
        results=list_found(history),
        key_ids=of_host.get("key_ids", {}),
        lost=of_host.get("lost"),
        switched=[key for key in keys if _is_switched(history, key)],
        removed=[old for event in history.events for old in event.details.get("removed", ())],
    )
    if not history.is_stopped(HOST):
        values["expires"] = {key: _find_expiry(history, key) for key in keys if "not_after" in history.read(key)}
    if unfinished := [key for key in keys if _is_unfinished(history, key)]:
        values["_unfinished"] = unfinished
    return values


def _is_switched(history: History, key: str) -> bool:
    """Return whether a key is new, even if no server is known to have loaded it. Handlers read that during SERVE."""
    outcome = history.read(key).get("outcome")
    is_announced = any(event.move.step is Step.SWITCH and event.details for event in table.list_unserved(history, key))
    return is_announced or outcome == "rotated" or (outcome == "unconfirmed" and bool(_find_activated(history, key)))


def _find_expiry(history: History, key: str) -> str | None:
    """Return when a key's certificate expires. A renewed one counts only once no service can still have the old one."""
    expiry_times = [event.details["not_after"] for event in history.of(key) if "not_after" in event.details]
    is_unserved = any(event.move.level for event in table.list_unserved(history, key))
    is_in_doubt = any(
        event.error or event.details.get("outcome") == "unconfirmed"
        for event in history.of(key, Step.SERVE, Step.EVALUATE)
    )
    return expiry_times[0] if is_unserved or is_in_doubt else expiry_times[-1]


def _is_unfinished(history: History, key: str) -> bool:
    is_due = history.read(key).get("found", {}).get("state", "current") != "current"
    return (is_due and history.is_open(key)) or any(event.move.level for event in table.list_unserved(history, key))
