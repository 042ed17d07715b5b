# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the state of each item from its plan and from the run's history."""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._base.errors import IssuerRefused, IssuerUnavailable, KeyopsError
from ..._ansible.failures import Failure
from ..._certificates.due_reasons import Check
from ..provisioning import unnamed_servers
from ..rotation import vanished_keys
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from .details import Confirmation
from .history import LEAF, Move, Place, Step
from .table import Facts, State
from .world import World

_STATES = {NextStep.DISCARD: State.SPOILT, NextStep.PREPARE: State.DUE, NextStep.SWITCH: State.READY}


def list_facts(world: World) -> list[Facts]:
    """Return the facts of the open items."""
    generated = world.history.list_generated()
    found = []
    for item in world.items.selected:
        key = item.key
        if not world.history.is_open(key):
            continue
        if key in world.planned:
            found.append(describe(world, world.planned[key], generated))
        elif key in world.items.rotated:
            found.append(Facts(key=key, state=State.UNREADABLE, in_use=key))
        else:
            found.append(Facts(key=key, state=State.ABSENT if item.is_absent else State.PATTERN, in_use=key))
    return found


def describe(world: World, planned: PlannedKey, generated: Collection[str]) -> Facts:
    """Return the facts of a key that was inspected. ``generated`` has the IDs of the run's new keys."""
    key = planned.key
    plan = planned.plan
    row = planned.row
    details = world.history.read(key)
    renews = world.scope.renews
    state = _classify(world, planned, generated)
    has_leftovers = any(old["retire"] for old in planned.old) or has_installed_supply(planned)
    has_failed = bool(plan.problem or world.history.find_failed_renewal(key))
    is_predicted = any(event.is_predicted and event.move.level for event in world.history.of(key))
    return Facts(
        key=key,
        state=state,
        # With ``regenerate: always``, each new ID would be provided again.
        in_use=row["key_id"] if row["key_id"] and renews else key,
        successor=row["next_key_id"] or row["next"],
        level=details.get("level", LEAF),
        has_successor=bool(row["next_key_id"]) and renews,
        is_due=bool(plan.reasons),
        is_unarchived=planned.inspected.options.is_archived and not planned.has_record,
        is_offline=details.get("is_offline", False),
        is_shared=bool(planned.inspected.item["shared_hsm"]),
        can_finish=state is State.SWITCHED and read_confirmation(world, planned) == "confirmed",
        has_leftovers=has_leftovers and not has_failed,
        is_assumed=(is_predicted and state is not State.SWITCHED) or (world.host.check_mode and world.awaits_ca(key)),
    )


def _classify(world: World, planned: PlannedKey, generated: Collection[str]) -> State:
    """Return the first state that applies."""
    plan = planned.plan
    row = planned.row
    details = world.history.read(planned.key)
    if row["key_id"] is None:
        return State.DELIVERED if planned.inspected.is_delivered else State.MISSING
    if not world.scope.renews:
        return State.CURRENT
    if plan.step is NextStep.FINISH:
        return State.SWITCHED
    if "postponement" in details:
        return State.RESCUE if plan.renewable_reasons else State.BLOCKED
    if world.history.find_failed_renewal(planned.key):
        return State.RESCUE if can_rescue(world, planned) else State.BLOCKED
    # A new key that stands in for a lost one beside its successor has no certificate, and is still to be replaced.
    has_lost_successor = details.get("discarded_for") == row["key_id"] and not details.get("is_certified")
    is_stand_in = (row["next_key_id"] or has_lost_successor) and not _is_predicted_switch(world, planned.key)
    if is_new(world, planned, generated) and not is_stand_in:
        return State.BLOCKED if plan.may_not_match_item else State.CURRENT
    return _classify_plan(world, planned)


def _classify_plan(world: World, planned: PlannedKey) -> State:
    """Return the state of an existing key that this run has neither renewed, nor failed to renew."""
    plan = planned.plan
    history = world.history
    if plan.step is NextStep.CERTIFY:
        if world.scope.provides and lacks_only_certificate(planned):
            return State.CURRENT
        return State.RENEW if planned.inspected.options.can_certify else State.SUPPLIED
    if plan.step is NextStep.PREPARE and history.read(planned.key).get("is_complete"):
        return State.READY
    is_kept = history.covers(Move(planned.key, Step.DISCARD, subject=str(planned.row["next_key_id"])))
    if (plan.problem or is_kept) and can_rescue(world, planned):
        return State.RESCUE
    return _STATES.get(plan.step, State.BLOCKED if plan.may_not_match_item else State.CURRENT)


def find_loss(world: World, key: str) -> KeyopsError | None:
    """Return the problem of a key that has vanished, unless another may take its place.

    Only the generation knows whether the vault expects an archived key there.
    """
    planned = world.planned.get(key)
    if planned is None or planned.row["key_id"] or planned.plan.problem is None:
        return None
    is_regenerated = world.scope.regenerates and world.items.get_declaration(key).options.get("regenerate") == "always"
    # The CSR of a staged key is that of the new key, and no trace of a former one.
    if is_regenerated or world.items.replaces_lost(key) or planned.row["is_staged"]:
        return None
    return None if vanished_keys.was_banned(world.host, planned.inspected.item, planned.row) else planned.plan.problem


def has_installed_supply(planned: PlannedKey) -> bool:
    """Return whether a key has a valid certificate from the operator that is installed, and whose file remains."""
    return planned.row.get("is_supplied_installed", False) and not planned.row["supplied"].problem


def lacks_only_certificate(planned: PlannedKey) -> bool:
    """Return whether a key is due only because it has no certificate."""
    plan = planned.plan
    return plan.step is NextStep.CERTIFY and all(reason.check is Check.UNCERTIFIED for reason in plan.reasons)


def is_new(world: World, planned: PlannedKey, generated: Collection[str]) -> bool:
    """Return whether this run has generated or certified the key in use, which is therefore not due again."""
    is_certified = world.history.read(planned.key).get("is_certified", False)
    return planned.row["key_id"] in generated or is_certified or _is_predicted_switch(world, planned.key)


def _is_predicted_switch(world: World, key: str) -> bool:
    """Return whether check mode has predicted the switch to a successor that the host does not have like that."""
    return any(event.is_predicted and not event.key_id for event in world.history.of(key, Step.SWITCH))


def is_overdue(planned: PlannedKey) -> bool:
    """Return whether a key's certificate is overdue, and the key may get another."""
    return any(reason.is_overdue for reason in planned.plan.renewable_reasons)


def can_rescue(world: World, planned: PlannedKey) -> bool:
    """Return whether a key that cannot be replaced gets a new certificate instead.

    It does not if another order would end like that for its successor: the issuer is unavailable, holds that order,
    has answered with a certificate that clients could reject, or has refused a key of the same algorithm.
    """
    row = planned.row
    failed = world.history.find_failed_renewal(planned.key)
    failure = Failure.of_row(failed.error) if failed and failed.error else Failure()
    is_refused = failure.is_any_of(IssuerRefused) and row["next_algorithm"] == row["algorithm"]
    is_less_usable = "verdict" in row and row["verdict"].is_less_usable
    is_held = bool(world.history.read(planned.key).get("held"))
    is_futile = is_less_usable or is_held or is_refused or failure.is_any_of(IssuerUnavailable)
    return is_overdue(planned) and not (world.is_incident or is_futile)


def is_unannounced(world: World, key: str) -> bool:
    """Return whether nothing notifies or checks the TLS server that uses a key."""
    return unnamed_servers.is_unnamed(world.items.get_declaration(key), world.items.has_listeners)


def read_confirmation(world: World, planned: PlannedKey) -> Confirmation:
    """Return what is known about the services of a switched key. Only ``confirmed`` lets the old key go.

    A key from an earlier run that is due or banned itself is not held back by a doubt or a stopped service, because a
    server may have loaded it, or may yet do so.
    """
    key = planned.key
    key_id = planned.row["key_id"]
    events = world.history.of(key, Step.AGREE, Step.SWITCH, Step.SERVE)
    moves = [event for event in events if event.move.subject == key_id and not event.error]
    if not any(event.move.step is Step.SWITCH for event in moves):
        return "none"

    confirmation: Confirmation = "confirmed"
    if key in world.items.served:
        confirmation = events[-1].details.get("confirmation", "none")
    # Check mode observes no service. It predicts that those which can be notified load the key.
    if confirmation == "none" and world.host.check_mode and events[-1].move.step is Step.SERVE:
        is_stopped = events[-1].details.get("not_notified") and not planned.plan.reasons
        confirmation = "none" if is_stopped and not any(event.changed for event in moves) else "confirmed"
    if confirmation == "none" or (confirmation == "stopped" and not planned.plan.reasons):
        return confirmation
    is_activated = any(event.move.place is Place.SUCCESSOR for event in moves)
    is_doubtful = confirmation == "doubtful" or is_unannounced(world, key)
    return "doubtful" if is_doubtful and (is_activated or not planned.plan.reasons) else "confirmed"
