# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the old keys that are due for removal, but could not be recovered afterwards."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.messages import Message
from ....module_utils._lifecycle.key_access.key_removal import Removal
from ..._ansible.managed_host import ReadGroups
from ..._state.ledger import destroyed_archives, standing
from ..._state.vault.contract import Vault
from .planned_keys import PlannedKey
from .predecessor_plans import is_expendable


def keep_unrecoverable(
    vault: Vault | None,
    recovery_groups: Sequence[Any],
    read_inventory_groups: ReadGroups,
    inventory: Sequence[str],
    planned: Iterable[PlannedKey],
    stolen: Collection[str],
    unarchived: Collection[str] = (),
) -> None:
    """Cancel the planned removal of old keys that could not be recovered afterwards, and report each.

    This clears ``retire`` for the predecessors that the module private_key would refuse to remove.

    Args:
        stolen: The IDs of the keys that this run bans, which check mode does not note.
        unarchived: The declared keys that no run archives. Waiting does not help their predecessors.
    """
    due = {}
    never_archived = set()
    removals = []
    for key in planned:
        for old, old_plan in zip(key.row["old"], key.old):
            if not old_plan["retire"] or old_plan["signs"]:  # a key that has only signed needs no archive
                continue
            due[old["key"]] = old_plan
            if key.key in unarchived:
                never_archived.add(old["key_id"])
            removals.append(
                Removal(
                    key=old["key"],
                    key_id=old["key_id"],
                    reason="it is an old key whose retention period has passed",
                    sealed_key=old["archived"],
                    is_signing_key=key.row["usage"] in SIGNING,
                    is_waived=is_expendable(key.inspected.item, old_plan["signs"]),
                    is_due_predecessor=True,
                )
            )
    if not removals:
        return

    # Not at the top: few runs remove a key, and it would add about 100 ms to each.
    from ..removal import removal_check

    banned = {*stolen, *standing.find_banned(vault, [removal.key_id for removal in removals])}
    refusals = removal_check.find_refusals(vault, recovery_groups, read_inventory_groups, removals, banned, inventory)
    if vault is not None:
        never_archived |= destroyed_archives.find_marked(vault, [due[location]["key_id"] for location in refusals])
    for location, refusal in refusals.items():
        due[location]["retire"] = False
        if due[location]["key_id"] in never_archived and not stolen:  # an incident reports the keys that it leaves
            remedy = refusal.remedy + ". To keep it, set old_keys: keep"
            messages.report(Message("unarchived-old-key-kept", refusal.cause, remedy, place=location))
        else:
            messages.report(Message("unrecoverable-old-key-kept", refusal.cause, refusal.remedy, place=location))
