# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the keys that applied_keys has found with those that the vault records, before it records them anew."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....module_utils._base import messages
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.managed_host import Placement
from ..._custody.archive import displaced_keys, lost_keys, overwritten_keys
from ..._state.ledger import holdings
from ..operations import former_names, hsm_sharers
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from .world import World


def find_errors(world: World, planned: Sequence[PlannedKey]) -> dict[str, ErrorRow]:
    """Refuse each key that has displaced a later one, or that its sharers do not have. Warn of a former host name."""
    host = world.host
    errors: dict[str, ErrorRow] = {}
    found = {key.key: _describe(world, key) for key in planned if key.row["key_id"]}
    if host.vault is None or not found:
        return errors

    recorded = _read_recorded(world, found)
    key_ids = {location: key.key_id for location, key in found.items()}
    former_names.report(host, key_ids, recorded.values())
    displaced = displaced_keys.find(host, list(found.values()), recorded)
    for location, key in found.items():
        displacement = displaced.get(location)
        if displacement and displacement.is_refused:
            errors[location] = displacement.explain_refusal(host).build_row()
            continue
        if displacement and displacement.lost_id != world.planned[location].row["next_key_id"]:
            messages.report(displacement.explain_loss(host))
            _report_overwritten(world, key, displacement.lost_id)
        if displacement and key.is_accepted:
            continue  # the sharers of a restored HSM are still recorded with the lost key

        conflict = hsm_sharers.find_conflict(host, world.planned[location].inspected.item, key.key_id)
        if conflict:
            errors[location] = conflict.explain(key.key_id).build_row()
    return errors


def _report_overwritten(world: World, key: displaced_keys.FoundKey, lost_id: str) -> None:
    """Report the archived key that a former key has overwritten. A run with upkeep does so when it archives."""
    location = key.location.text
    if not (world.scope.provides or key.is_accepted or world.items.replaces_lost(location)):
        overwritten_keys.report(world.host, {location: key.key_id}, {lost_id: location}, matches=())


def _describe(world: World, key: PlannedKey) -> displaced_keys.FoundKey:
    """Describe an existing key. It is accepted if it is being replaced: by name, for a ban, or by an earlier run."""
    item = key.inspected.item
    key_id = str(key.row["key_id"])
    has_certificate = key.row["not_after"] is not None if item["certificate"] else None
    is_named = key_id.startswith(tuple(world.criteria.key_ids)) or bool(world.criteria.compromised)
    has_successor = bool(key.row["next_key_id"]) and key.plan.step is not NextStep.DISCARD
    is_replaced = (is_named or key.plan.is_banned or has_successor) and key.plan.step is not NextStep.CERTIFY
    is_ca = key.row["usage"] == "certificate_signing"
    return displaced_keys.FoundKey(KeyLocation.of_item(item), key_id, has_certificate, is_replaced, is_ca)


def _read_recorded(world: World, locations: Collection[str]) -> dict[str, str]:
    """Return, by location, the ID of the archived key that is expected there, or else of the last one on a token."""
    host = world.host
    declared = world.items.locations
    archived = lost_keys.find_expected_keys(host, locations, Placement(other_locations=declared)).in_task
    recorded = {}
    if any(KeyLocation.parse(location).may_have_other_users and location not in archived for location in locations):
        journal = holdings.find_token_keys(host.required_vault, host.name).current
        recorded = {location: journal[stored] for location, stored in spellings.match(declared, journal).items()}
    return {**recorded, **archived}
