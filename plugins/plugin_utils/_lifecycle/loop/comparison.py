# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step COMPARE: compare the keys with the vault's records and the other hosts, before any is renewed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils._base import messages, remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import RotationRefused
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.common import ErrorRow
from ..._state.ledger import location_notes
from ..._state.ledger.entries import token_users
from ..._state.vault.open import EmptyVault
from ..declaration import unarchivable_keys
from ..operations import hsm_sharers
from ..provisioning import cloned_keys
from ..rotation import rotation_peers, vault_findings
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from . import facts, removals, results, sightings, unexpected_keys, unknown_keys, unrenewed_keys
from .details import Details
from .history import HOST, LEAF, Event, Move, Place, Step
from .world import World


def compare(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Stop the keys that are lost or unexpected, record the others, and decide whether the host must wait."""
    generated = world.history.list_generated()
    planned = [world.planned[move.key] for move in moves if move.key != HOST]
    # The pass has just compared the keys that it has generated or is about to certify.
    examined = [key for key in planned if not _is_first(world, key, generated)]
    errors = unexpected_keys.find_errors(world, examined)
    found = [key for key in examined if key.key not in errors]
    details = _record(world, found)

    lost = vault_findings.find_lost(world.host, world.inspections.build_reply(key.key for key in found), found)
    loss = vault_findings.explain_lost(world.host, lost)
    lost_files = {location_notes.normalize(KeyLocation.parse(location).file or location) for location in lost}
    for key in found:
        if loss and location_notes.normalize(key.key) in lost_files:
            messages.report(*key.messages)
            errors[key.key] = loss.build_row()
    errors.update(_find_clones(world, [key for key in found if key.key not in errors]))

    yield from unknown_keys.record(world, [key for key in found if key.key not in errors])
    for key in planned:
        own = details.get(key.key, Details())
        yield Event(Move(key.key, Step.COMPARE), error=errors.get(key.key), stops=key.key in errors, details=own)
    if any(move.key == HOST for move in moves):
        yield from _conclude(world, str(loss) if loss else None)


def _is_first(world: World, planned: PlannedKey, generated: frozenset[str]) -> bool:
    """Return whether the run has just given a location its key, or is giving the key its first certificate."""
    row = planned.row
    if not world.history.of(planned.key, Step.PROVIDE):
        return False
    is_new = row["key_id"] in generated and not row["next_key_id"]
    return row["key_id"] is None or is_new or facts.lacks_only_certificate(planned)


def _record(world: World, planned: Sequence[PlannedKey]) -> dict[str, Details]:
    """Note the keys on tokens, and return each key's row for the results."""
    host = world.host
    if not world.is_incident:
        vault_findings.require_vault(host, [key.row for key in planned])
    if not host.check_mode:
        # The host uses the old key of a shared HSM until its services have the new one.
        settled = [key for key in planned if not (key.inspected.item["shared_hsm"] and key.row["state"] == "switched")]
        token_users.record(host.vault, host.name, {key.key: key.row["key_id"] for key in settled if key.row["key_id"]})
        for key in settled:
            if key.row["key_id"]:
                hsm_sharers.join(world.host, key.inspected.item)
    sightings.store_unknown_certificates(
        world, [key for key in planned if key.plan.step is not NextStep.NONE or key.plan.is_banned]
    )
    removals.keep_unrecoverable(world, planned)
    unrenewed_keys.note_attempts(world, planned)
    for key in planned:
        if key.plan.step is NextStep.CERTIFY and key.inspected.options.is_unarchivable:
            unarchivable_keys.report_existing(key.key)
    return {
        key.key: Details(found=key.build_result_row(), remedies=remedies.list_steps([key.reported_remedy]))
        for key in planned
    }


def _find_clones(world: World, planned: Sequence[PlannedKey]) -> dict[str, ErrorRow]:
    """Refuse the first certificate of a signing key that is another host's. Its renewal is a problem."""
    if world.is_incident:
        return {}
    staying = [key for key in planned if key.plan.step is NextStep.CERTIFY and not key.inspected.item["shared_hsm"]]
    key_ids = {key.key: str(key.row["key_id"]) for key in staying if key.row["usage"] in SIGNING}
    errors = {}
    for key, message in cloned_keys.find_signing_clones(world.host, key_ids).items():
        if world.planned[key].row["leaf"]:
            messages.report(message)
        else:
            errors[key] = cloned_keys.refuse(message).build_row()
    return errors


def _conclude(world: World, lost: str | None) -> Iterator[Event]:
    """Yield the host's event, and tell the other hosts which keys this one has."""
    host = world.host
    peers = world.play.peers
    reply = world.inspections.build_reply(world.planned)
    key_ids = vault_findings.find_known_key_ids(world.host, reply, sorted(world.criteria.key_ids))
    busy = [world.planned[key] for key in world.list_open(world.planned) if _is_busy(world, world.planned[key])]
    needs_vault = bool(busy) and isinstance(host.vault, EmptyVault) and not host.check_mode

    may_be_shared = any(world.history.read(key.key).get("may_be_shared") for key in busy)
    # Other hosts sign with the files of a CA on the controller during their first host.
    changes_ca = world.host.transport == "local" and any(_get_level(world, key.key) < LEAF for key in busy)
    needs_peers = peers.exist and (may_be_shared or not all(key_ids.values()) or (changes_ca and world.has_role))
    meetings = {0} if needs_vault or needs_peers else set()
    for key in world.list_open(world.planned):
        planned = world.planned[key]
        if world.has_role and world.awaits_ca(key) and (planned.row["leaf"] or planned in busy):
            meetings.add(_get_level(world, key) - 1)

    details = Details(key_ids=key_ids, lost=lost, meetings=sorted(meetings), needs_vault=needs_vault)
    yield Event(Move(HOST, Step.COMPARE), details=details)
    rotation_peers.announce(host.name, {"results": results.list_found(world.history), "key_ids": key_ids})
    if not peers.exist:
        require_known_key_ids(world)


def _is_busy(world: World, planned: PlannedKey) -> bool:
    """Return whether the run is about to renew or replace a key."""
    is_provided = world.scope.provides and facts.lacks_only_certificate(planned)
    return planned.plan.step is not NextStep.NONE and not is_provided


def _get_level(world: World, key: str) -> int:
    return world.history.read(key).get("level", LEAF)


def require_known_key_ids(world: World) -> None:
    """Raise OptionError if the user has named a key that neither the vault nor any host of the play knows."""
    own_key_ids = [row["key_id"] for row in results.list_found(world.history) if row["key_id"]]
    rotation_peers.require_known_key_ids(world.history.read(HOST).get("key_ids", {}), own_key_ids, world.play.peers)


def find_uncompared(world: World, moves: Sequence[Move]) -> dict[str, ErrorRow]:
    """Refuse successors for the decryption keys that a later batch may share. In the user's own play, only warn."""
    peers = world.play.peers
    replaced = [move.key for move in moves if move.place is Place.SUCCESSOR]
    # A key that is archived in this run is in the vault by the time of a later batch, which then refuses.
    keys = [
        key for key in replaced if world.history.read(key).get("may_be_shared") and not world.items.is_archived(key)
    ]
    if not (keys and peers.has_later_batches) or peers.are_sharers_in_batch():
        return {}
    errors = {}
    for key in keys:
        cause = f"{key} is not archived, so it is unknown whether a host of a later batch decrypts with it too"
        remedy = "Rotate it without batches, or set split_shared: true to give this host its own key"
        if peers.has_own_serial:
            messages.report(Message("sharers-not-compared", cause, Remedy(remedy), place=key))
        else:
            errors[key] = RotationRefused(f"{cause}. {remedy}").build_row()
    return errors
