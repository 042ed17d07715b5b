# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Renew overdue certificates while the vault does not answer, from what this controller remembers of their keys.

The routine then calls applied_keys again, without a vault and with the option ``outage``. Those calls only rescue
(table.py): they generate, switch and destroy nothing, and their CAs sign no CRL.
"""

from __future__ import annotations

from ....module_utils._base.errors import HostRefused
from ..._state.log import good_standing
from ..._state.log.good_standing import Holder
from ..rotation.planned_keys import PlannedKey
from . import facts, results
from .history import Step
from .world import World


def may_renew(world: World, planned: PlannedKey) -> bool:
    """Return whether a call without the vault renews a key's certificate."""
    holder = _identify(world, planned)
    if holder is None or not facts.is_overdue(planned):
        return False
    return good_standing.Memory(str(world.params["outage"]), world.host.name).has(planned.key, holder)


def remember(world: World, is_final: bool) -> None:
    """Update the memory from the present plans. Before the task's end, only take keys away."""
    vault = world.host.vault
    if vault is None or not vault.address or world.host.check_mode:
        return
    memory = good_standing.Memory(vault.address, world.host.name)
    failure = results.find_host_failure(world.history)
    if (failure and failure.is_any_of(HostRefused)) or vault.evidence.other_vault:
        memory.erase()
        return

    found = {event.move.key for event in world.list_new_events(Step.FIND)}.intersection(world.items.rotated)
    holders = {key: _find_holder(world, key) for key in found.union(world.planned)}
    # An incident may be about to ban further keys.
    may_add = is_final and not (failure or world.is_incident)
    memory.update({key: holder for key, holder in holders.items() if may_add or holder is None})


def _find_holder(world: World, key: str) -> Holder | None:
    """Return the key at a location if it is in good standing."""
    planned = world.planned.get(key)
    if planned is None or planned.plan.is_banned or planned.inspected.revocation:
        return None
    if world.items.get_declaration(key).is_archived and not planned.has_record:
        return None
    # Such as another person's key, a clone, or a key that has displaced the one that belongs there.
    refusals = [
        event for event in world.history.of(key, Step.FIND, Step.PROVIDE, Step.COMPARE) if event.stops and event.error
    ]
    return None if refusals else _identify(world, planned)


def _identify(world: World, planned: PlannedKey) -> Holder | None:
    """Return a key with its owner, unless it is a CA's or on a shared HSM, which need the vault."""
    item = planned.inspected.item
    if (
        not planned.row["key_id"]
        or item["shared_hsm"]
        or "certificate_signing" in (item["usage"], planned.row["usage"])
    ):
        return None
    owner = world.items.get_declaration(planned.key).options.get("key_owner") or world.params["key_owner"]
    return Holder(planned.row["key_id"], str(owner or world.host.name))
