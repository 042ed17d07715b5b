# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of applied_keys that switch, finish and remove keys. Each takes the keys whose plans call for it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, RotationRefused
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import RemovalEvidence
from ....module_utils._protocol import key_archive, key_rotation, private_key
from ..._ansible.outcomes import Outcome
from ..._custody.archive import lost_keys
from ..._custody.archive.sealer import Sealer
from ..._state.ledger import records
from ..declaration import derived_items
from ..declaration.module_items import ModuleLists
from ..operations import archiving, generation
from ..provisioning import unnamed_servers
from . import kept_predecessors, predecessor_plans, recorded_names, rotation_evidence, switching, unannounced_keys
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_inspections import InspectionReport
from .rotation_state import RotationState


def forget_outdated_notifications(state: RotationState) -> None:
    """Have a key's services notified again if another host or run has switched the key since their notification."""
    for planned in state.select(NextStep.FINISH):
        progress = state.progress.of(planned.key)
        if progress.served_key_id != planned.row["key_id"]:
            progress.is_served = False
            progress.is_confirmed = False


def switch(state: RotationState) -> bool:
    """Activate the successors that are ready, and complete the switches that an earlier run has begun.

    Returns:
        Whether a switch has ended without anything to finish, because the host has lost the new key's certificate.
    """
    planned = [key for key in state.select(NextStep.SWITCH, NextStep.FINISH) if _needs_switch(state, key)]
    if not planned:
        return False
    keys = [key.key for key in planned]
    state.switched.update(keys)
    archive_items = _list_unrecorded(state, planned)
    attach_archive_facts(state, archive_items, is_stable=False)

    activated = {key.key for key in planned if key.plan.step is NextStep.SWITCH}
    has_ended = False
    for row in _run_rotation(state, keys, switching.switch):
        progress = state.progress.of(row["key"])
        if row["changed"] and row["state"] == "current":
            state.switched.discard(row["key"])
            has_ended = True
        elif row["changed"] and not progress.is_stopped:
            progress.key_id = row["key_id"]
            progress.is_served = False
            progress.is_confirmed = False
            progress.is_replaced |= row["key"] in activated
            progress.outcome = "rotated" if state.host.check_mode else ""
    record_certificates(state, archive_items)
    return has_ended


def _needs_switch(state: RotationState, key: PlannedKey) -> bool:
    if key.plan.step is NextStep.SWITCH and key.key in state.progress.shared and key.key not in state.partners:
        return False
    was_announced = key.plan.step is NextStep.FINISH and _was_announced(state, key)
    return not (key.key in state.switched or was_announced or state.is_waiting_for_issuer(key.key))


def _was_announced(state: RotationState, key: PlannedKey) -> bool:
    """Return whether a key's switch is complete and recorded, which precedes its announcement in any run.

    Repeating it would report a change in every run while the key's services are stopped.
    """
    services = state.service_rows.get(key.key)
    is_complete = services is not None and services["is_announced"] and not key.inspected.options.is_archived
    return is_complete or state.progress.of(key.key).is_served


def _list_unrecorded(state: RotationState, planned: Sequence[PlannedKey]) -> list[Any]:
    """Return the items of key_archive for the keys whose new certificate this run has not itself recorded.

    An age identity file is among them, because only its archiving returns its new recipients.
    The declared algorithm and usage may have changed since an earlier run activated a key.
    """
    if state.host.check_mode:
        return []
    new_algorithms = {}
    for key in planned:
        was_installed = key.key in state.prepared and state.items.get_issuer(key.key) is not None
        item = state.items.rotated[key.key]
        lacks_record = item["certificate"] and not (was_installed or _has_recorded_certificate(state, key))
        if lacks_record or KeyLocation.of_item(item).capabilities.holds_key_history:
            is_active = key.plan.step is NextStep.FINISH
            new_algorithms[key.key] = key.row["algorithm"] if is_active else key.row["next_algorithm"]
    return state.items.list_archive_items(new_algorithms)


def _has_recorded_certificate(state: RotationState, key: PlannedKey) -> bool:
    """Return whether an earlier task of this run has generated a key's successor, and archived its certificate."""
    row = key.row
    key_id = row["next_key_id"] or ""
    if state.host.vault is None or key_id not in state.progress.fresh_key_ids or "verdict" not in row:
        return False
    revisions = records.read_valid(state.host.vault, [key_id])[key_id]
    own = [revision for revision in revisions if revision.sealed_key == row["next_archived"]]
    return any(revision.host == state.host.name and row["verdict"].der in revision.certificates for revision in own)


def record_certificates(state: RotationState, items: Sequence[Any]) -> None:
    """Add the new certificates to the archive records. A failure does not keep the services from the new key."""
    active = state.list_open(item["key"] for item in items)
    if len(active) != len(items):
        state.take_archive_facts()
    archive(state, [item for item in items if item["key"] in active], skips_refused=False)
    for key in active:
        state.progress.of(key).is_stopped = False


def finish(state: RotationState) -> bool:
    """Finish the switches that need no notification, or have had it; return whether there were any."""
    keys = []
    for planned in state.select(NextStep.FINISH):
        key = planned.key
        has_no_audience = key in state.switched and not state.needs_notification(key)
        if state.progress.of(key).has_stopped_services and not planned.plan.reasons:
            _keep_old_key(state, key)
        elif has_no_audience or state.progress.of(key).is_confirmed:
            has_unknown_server = unannounced_keys.is_unannounced(state, key)
            if has_unknown_server:
                _report_unknown_server(state, planned)
            if has_unknown_server or state.progress.of(key).may_serve_old_key:
                _await_confirmation(state, planned)
            if not state.progress.of(key).is_stopped:
                keys.append(key)
    if not keys or state.host.check_mode:
        return False

    for row in _run_rotation(state, keys, switching.finish):
        progress = state.progress.of(row["key"])
        progress.is_confirmed = False
        progress.has_stopped_services = False
        progress.may_serve_old_key = False
        progress.is_served = False
        state.switched.discard(row["key"])
        if row["changed"]:
            progress.outcome = "rotated"
            progress.key_id = row["key_id"]
            if row["key_id"] not in state.progress.fresh_key_ids:
                _allow_another_successor(state, row["key"])
    return True


def _keep_old_key(state: RotationState, key: str) -> None:
    """Leave a switch unfinished, so that the old key can be restored if a stopped service rejects the new one."""
    progress = state.progress.of(key)
    progress.is_stopped = True
    progress.outcome = "rotated" if progress.is_replaced else "unobserved"
    cause = f"{key}: its services are stopped, so the old key stays until they have run with the new one"
    messages.report(Message("stopped-service-keeps-old-key", cause, place=key))


def _report_unknown_server(state: RotationState, planned: PlannedKey) -> None:
    """Report that nothing has told a key's server of its switch, and keep that for the report of an incident."""
    doubt = unnamed_servers.explain(planned.key, planned.replaces_stolen_key)
    messages.report(doubt)
    state.progress.of(planned.key).doubt = doubt.dump()


def _await_confirmation(state: RotationState, planned: PlannedKey) -> None:
    """Leave a switch unfinished, so that later runs ask again whether a server has stopped using the old key.

    A new key that is due or banned itself is not held back, because a server may have loaded it, or may yet do so.
    """
    progress = state.progress.of(planned.key)
    if progress.is_replaced or not planned.plan.reasons:
        progress.outcome = "unconfirmed"
        progress.is_stopped = True


def _allow_another_successor(state: RotationState, key: str) -> None:
    """Let the run start over for a key whose successor came from an earlier run, and may itself be due by now."""
    progress = state.progress.of(key)
    progress.is_replaced = False
    progress.asked = None
    state.prepared.discard(key)


def _run_rotation(
    state: RotationState,
    keys: Sequence[str],
    operation: Callable[[switching.Switching, InspectionReport | None], switching.Switched],
) -> Sequence[key_rotation.Row]:
    """Run an operation of key_rotation for these keys, plan them again, and return its rows."""

    def work(items: Sequence[key_rotation.KeyItem]) -> Outcome[key_rotation.Row]:
        inspection = state.inspections.build_reply(keys) if len(items) == len(keys) else None
        stolen = state.criteria.compromised
        revoked = state.list_revoked()
        job = switching.Switching(state.host, items, state.partners, stolen, revoked, has_weighed_losses=True)
        return operation(job, inspection)

    state.begin_step(keys)
    rows = state.run_isolated(state.list_items(keys), work)
    state.end_step(keys)
    return rows


def continue_after_discarding(state: RotationState) -> None:
    """Make each key whose successor is to be discarded get another, even if its reason no longer applies."""
    key_ids = {str(key.row["key_id"]) for key in state.select(NextStep.DISCARD)}
    state.criteria = replace(state.criteria, key_ids=state.criteria.key_ids | key_ids)


def discard(state: RotationState) -> None:
    """Remove the successors that must not be used. A decryption key is archived first, so that it can be removed."""
    planned = [key for key in state.select(NextStep.DISCARD) if key.key not in state.discarded]
    if not planned:
        return
    keys = [key.key for key in planned]
    state.discarded.update(keys)
    state.connection.watch(state.list_items(keys))

    archive_items = []
    for key in planned:
        for item in build_lists(state, key).get("key_archive", []):
            archive_items.append(derived_items.build_outgoing_item(item, key.row["next_algorithm"]))
    owners = {key.row["next"]: key.key for key in planned}
    archived = archive(state, archive_items, skips_refused=True, owners=owners)
    # Check mode seals nothing, so private_key would refuse to remove these keys for lack of an archive.
    unsealed = {row["key"] for row in archived if state.host.check_mode and _is_new_archive(row)}

    removals = {}
    successors = {}
    for location in state.list_open(keys):
        row = state.planned[location].row
        if row["next"] not in unsealed:
            removals[location] = [{"key": row["next"], "key_id": row["next_key_id"]}]
            successors[row["next"]] = str(row["next_key_id"])
    state.begin_step(keys)
    removed = _remove(state, removals, rotation_evidence.find_unused(state.host.vault, successors))
    state.end_step(keys)
    for location in state.list_open(removals):
        key = state.planned[location]
        if key.row["next"] not in removed and key.plan.step is NextStep.DISCARD:
            _wait_for_removal(state, key)
            keys.remove(location)
    if state.host.check_mode:
        for location in keys:
            state.predict_rotation(location)


def _wait_for_removal(state: RotationState, key: PlannedKey) -> None:
    """Stop a key whose unusable successor the host has kept and named. That is a failure if the key cannot wait."""
    if not key.plan.is_urgent:
        progress = state.progress.of(key.key)
        progress.outcome = "waiting"
        progress.is_stopped = True
        return
    kept = removal_reasons.explain_kept(key.row["next"], str(key.row["next_key_id"]), is_ca=False)
    remedy = offer(kept.remedy.text, "remove_file", path=key.row["next"])
    cause = f"It is not replaced, although {key.plan.describe_reasons()}. {kept.cause}"
    state.progress.fail(key.key, RotationRefused(cause, remedy))


def _is_new_archive(row: key_archive.Row) -> bool:
    """Return whether key_archive predicts in check mode that it seals a key, rather than only revises its record."""
    return row["changed"] and row["sealed_key"] is None


def retire(state: RotationState) -> None:
    """Remove the predecessors that are due for removal and recoverable."""
    planned = [state.planned[key] for key in state.list_open(state.planned)]
    kept_predecessors.keep_unrecoverable(
        state.host.vault,
        state.params["recovery_groups"],
        state.host.read_inventory_groups,
        state.host.inventory,
        planned,
        state.criteria.compromised,
        unarchived=[key.key for key in planned if not key.inspected.options.is_archived],
    )
    done = {old["key"] for old in state.progress.removed}
    removals = {}
    successors = []
    for key in planned:
        due = [old for old in key.old if old["retire"] and old["key"] not in done]
        if due:
            removals[key.key] = due
            successors += predecessor_plans.find_successors(key.row)
    if not removals:
        return

    state.connection.watch(state.list_items(removals))
    removed = _remove(state, removals, successors)
    for due in removals.values():
        state.progress.removed += [old for old in due if old["key"] in removed]


def _remove(
    state: RotationState, removals: Mapping[str, Sequence[Mapping[str, Any]]], evidence: Sequence[RemovalEvidence]
) -> set[str]:
    """Remove successors or predecessors, given by the key to which they belong; return the removed locations."""
    items = []
    owners = {}
    key_ids = {}
    for key, rows in removals.items():
        for row in rows:
            items.append(state.items.build_removal_item(key, row))
            owners[row["key"]] = key
            key_ids[row["key"]] = row["key_id"]
    derived = rotation_evidence.collect(state, items, key_ids, evidence)

    def remove(some: Sequence[private_key.KeyItem]) -> Outcome[private_key.Row]:
        groups = state.params["recovery_groups"]
        job = generation.Generation(state.host, some, groups, state.build_placement(), derived=derived)
        return generation.generate(job)

    return {row["key"] for row in state.run_isolated(items, remove, owners) if row["changed"]}


def build_lists(state: RotationState, key: PlannedKey) -> ModuleLists:
    """Return a key's items for a provisioning pass; stop the key and return none if they are invalid."""
    try:
        if state.items.has_unknown_names(key.key):
            names = recorded_names.read(state.host.vault, state.host.name, key.key, key.row["key_id"], key.row["leaf"])
            state.items.fill_names(key.key, names)
            state.progress.names[key.key] = names
        return state.items.build_lists(key)
    except KeyopsError as error:
        state.progress.fail(key.key, error)
        return {}


def attach_archive_facts(state: RotationState, items: Sequence[Any], is_stable: bool) -> None:
    """Have the next calls return what ``archive`` needs to know about these items."""
    if items:
        reserved = lost_keys.find_reserved(state.host, state.list_reserved(), state.build_placement())
        request = key_archive.FactsRequest(belongs=[], reserved=reserved)
        state.take_archive_facts()
        state.archive_facts = state.connection.attach(key_archive.FACTS, request, items, is_stable=is_stable)


def archive(
    state: RotationState,
    items: Sequence[Any],
    skips_refused: bool,
    owners: Mapping[str, str] | None = None,
) -> Sequence[key_archive.Row]:
    """Archive keys with the facts that an earlier call has fetched for exactly these items; return the rows."""
    facts = state.take_archive_facts()

    def work(some: Sequence[key_archive.KeyItem]) -> Outcome[key_archive.Row]:
        settings = state.items.archive_settings.copy()
        if skips_refused:
            settings["on_refusal"] = "skip"
        job = archiving.Archiving(state.host, some, settings, state.build_placement(), Sealer(state.host.connection))
        try:
            archived = archiving.archive(job, facts if len(some) == len(items) else None)
        finally:
            state.connection.send_queued()  # the receipts
        state.recipients.update(archived.recipients or {})
        return archived

    return state.run_isolated(items, work, owners)
