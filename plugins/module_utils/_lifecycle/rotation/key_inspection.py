# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the state of a key's rotation in its store, and describe it for the controller. Nothing is changed."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace

from ..._base import messages, receipt_files, remedies
from ..._base.formats import times
from ..._base.locations.location import KeyLocation, normalize
from ..._base.messages import Message
from ..._protocol.key_rotation import InspectionRow, KeyItem
from . import predecessors, replaced_keys, rotation_certificates, rotation_files, switch_obstacles
from .store import Loss, RotatingStore, Rotation


def inspect(store: RotatingStore, item: KeyItem, state_dir: str) -> Rotation:
    """Read an item's key in use, its successor and its pending switch."""
    pending = rotation_files.read_pending_switch(state_dir, normalize(item["key"]))
    agreed = rotation_files.read_agreed_switch(state_dir, normalize(item["key"])) if item.get("shared_hsm") else None
    unfinished = store.find_unfinished_switch(item)
    if unfinished and unfinished.key_id not in [switch.key_id for switch in (pending, agreed) if switch]:
        agreed = unfinished  # this host has lost its record
    current, successor = store.inspect_rotation(item, agreed or pending)
    key_ids = [current.facts.key_id] if current else []
    if pending and not pending.concerns(normalize(item["key"]), key_ids):
        pending = None
    if agreed and not agreed.concerns(normalize(item["key"]), key_ids):
        agreed = None
    if agreed and agreed.key_id in key_ids:  # another host has activated the successor
        pending = agreed
    rotation = Rotation(item, current, successor, pending, agreed_switch=agreed)
    if successor is None:
        return rotation

    switch = rotation.active_switch
    if switch and successor.facts.key_id == switch.key_id:  # an interrupted switch or restore has left this copy
        return replace(rotation, successor=None)
    problem = rotation_certificates.find_problem(item)
    if not problem and (obstacle := store.find_successor_problem(rotation, successor)):
        return replace(rotation, problem=str(obstacle), problem_remedy=obstacle.remedy)
    return replace(rotation, problem=problem)


def build_rows(keys: Sequence[tuple[RotatingStore, Rotation]], state_dir: str) -> list[InspectionRow]:
    """Describe each key in use, its successor and its predecessors."""
    found = predecessors.inspect(keys, state_dir)
    return [_build_row(store, rotation, old_keys, state_dir) for (store, rotation), old_keys in zip(keys, found)]


def _build_row(
    store: RotatingStore, rotation: Rotation, old_keys: Sequence[predecessors.Predecessor], state_dir: str
) -> InspectionRow:
    item = rotation.item
    current = rotation.current
    successor = rotation.successor
    switch = rotation.active_switch
    _report_stray_successor(rotation)
    replacements = replaced_keys.read(state_dir, rotation.location)
    replacement_times = [replacement.on_host for replacement in replacements.values()]

    key_id = None
    modified = None
    if current:
        key_id = current.facts.key_id
        # If the store does not know when the key was written, its activation is the best estimate.
        modified = current.modified or max(replacement_times, default=predecessors.UNKNOWN_TIME)
    next_key_id = successor.facts.key_id if successor else None
    next_receipt = receipt_files.read_receipt(state_dir, next_key_id) if next_key_id else None
    unkept = current if current and not switch and not store.can_keep(rotation, current) else None
    certificate = rotation_certificates.describe_current(item, key_id, state_dir)
    switch_times = [replacement.on_controller for replacement in replacements.values()]

    obstacle, loss = _find_hindrances(store, rotation)
    hindrance = obstacle.error if obstacle else loss
    return {
        "archived": predecessors.read_sealed_key_digest(current.facts, state_dir) if current else None,
        "key": item["key"],
        "now": times.format_time(times.now()),
        "next": rotation.successor_location,
        "state": rotation.state,
        "problem": rotation.problem,
        "key_id": key_id,
        "algorithm": current.facts.algorithm if current else None,
        "usage": current.find_usage(item["usage"]) if current else item["usage"],
        "modified": modified,
        **certificate,
        "installed": rotation_certificates.read_installation_time(item, certificate["leaf"], switch_times, state_dir),
        "foreign": current is not None and current.is_foreign,
        "has_other_protection": current is not None and current.has_other_protection,
        "has_public_files": rotation_certificates.has_public_files(item),
        "is_staged": rotation_certificates.is_staged(item),
        "begun": rotation.pending_switch is not None,
        "old_key_id": switch.old_key_id if switch else None,
        "next_key_id": next_key_id,
        "next_algorithm": successor.facts.algorithm if successor else None,
        "next_modified": successor.modified if successor else None,
        "next_issuer_id": rotation_certificates.read_successor_issuer_id(item, next_key_id, state_dir),
        "next_archived": next_receipt.sealed_key if next_receipt else None,
        "needs_archive": needs_archive(rotation),
        "obstacle": str(obstacle.error) if obstacle else None,
        "can_renew_despite_obstacle": obstacle is not None and switch_obstacles.can_renew(item, str(key_id)),
        "rename_obstacle": obstacle.kind if obstacle else None,
        "loss": loss.cause if loss else None,
        "loss_remedy": loss.remedy.text if loss else None,
        "remedies": remedies.list_steps([hindrance.remedy if hindrance else remedies.NONE, rotation.problem_remedy]),
        "has_fixed_name": current is not None and store.has_fixed_name(rotation),
        "is_lost_at_switch": unkept is not None,
        "is_ca": unkept is not None and predecessors.inspect_removal(unkept, item, state_dir).is_ca,
        "old": predecessors.build_rows(rotation, old_keys, replacements, state_dir),
    }


def _find_hindrances(store: RotatingStore, rotation: Rotation) -> tuple[switch_obstacles.Obstacle | None, Loss | None]:
    """Return what prevents a switch that has not begun, or else what the successor would lose."""
    current = rotation.current
    if current is None or (rotation.active_switch and rotation.successor):
        return None, None
    # During a switch, the loss is that of the next successor, which check mode cannot observe after the switch's end.
    obstacle = None if rotation.active_switch else switch_obstacles.find(store, rotation, current)
    return obstacle, None if obstacle else store.find_loss(rotation, current)


def needs_archive(rotation: Rotation) -> bool:
    """Return whether there is a successor that is activated only after its archive is confirmed."""
    item = rotation.item
    return bool(rotation.successor and item["archive"] and rotation.successor.may_encrypt(item["usage"]))


def _report_stray_successor(rotation: Rotation) -> None:
    """Warn of a successor's file that was generated before the item had a ``rotation_dir``."""
    if not rotation.item["rotation_dir"]:
        return
    path = KeyLocation.parse(KeyLocation.parse(rotation.location).locate_successor()).file
    if path and os.path.lexists(path):
        cause = f"{path}: this successor is outside rotation_dir, and is ignored"
        messages.report(Message("stray-successor", cause, predecessors.HOW_TO_REMOVE, place=path))
