# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the archived keys of a person who has left in that person's history, even if their items name a new owner.

An item describes a location, and a workstation's locations pass to its next user. An archive under that user's name
would release the former owner's key with every request for the new owner's keys. Without a recorded departure, the
new name may be a correction, so the key passes on, with a warning.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.playbook_names import ROTATE
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._protocol.key_archive import FactsRow, KeyItem
from ..._state.ledger import owner_spellings, standing
from ..._state.ledger.commands import format_rotation_option
from ..._state.ledger.entries.observed_keys import ObservedKeys
from ..._state.ledger.entries.owner_notes import Ownership
from ..._state.vault.contract import Vault
from ..archive.keys_in_vault import KeysInVault
from . import declared_owners


@dataclass(frozen=True)
class OwnedKeys:
    """The items of key_archive, each with the owner that its archive must name, and a warning for each change."""

    items: list[KeyItem]
    warnings: list[str]


def keep(
    vault: Vault,
    host: str,
    items: Sequence[KeyItem],
    rows: Sequence[FactsRow],
    vault_facts: KeysInVault,
    default_owner: str,
) -> OwnedKeys:
    """Return the items, with the recorded owner for each key of a person who has left.

    ``rows`` has the host's facts about each item. The vault is read only for keys that would get a new owner.
    """
    recorded_owners = {}
    for index, (item, row) in enumerate(zip(items, rows)):
        owner = _find_other_owner(row, vault_facts, item["key_owner"] or default_owner)
        if owner:
            recorded_owners[index] = owner
    if not recorded_owners:
        return OwnedKeys(list(items), [])

    departed_keys = standing.find_departed_keys(vault, (str(rows[index]["key_id"]) for index in recorded_owners))
    departed_owners = standing.find_departed_owners(vault, recorded_owners.values())
    kept = OwnedKeys(list(items), [])
    for index, owner in recorded_owners.items():
        if rows[index]["key_id"] in departed_keys or owner_spellings.normalize(owner) in departed_owners:
            kept.items[index] = {**items[index], "key_owner": owner}
            kept.warnings.append(_explain(rows[index], owner))
            continue
        key_id = str(rows[index]["key_id"])
        if all(revision.host != owner for revision in vault_facts.list_valid(key_id)):
            ownership = Ownership(key_id, host, rows[index]["key"], items[index]["key_owner"] or default_owner)
            kept.warnings.extend(warn_of_new_owner(ownership, owner))
    return kept


def warn_of_new_owner(ownership: Ownership, former_owner: str) -> list[str]:
    """Return a warning if a key passes from one person to another. Owners that are hosts are ignored."""
    owners = (former_owner, ownership.owner)
    is_same = owner_spellings.normalize(former_owner) == owner_spellings.normalize(ownership.owner)
    if ownership.host in owners or is_same:
        return []
    remedy = "give this old or unused key an item of its own with state: absent"
    if KeyLocation.parse(ownership.location).without_rotation_suffix == ownership.location:
        remedy = f"replace the key: run {ROTATE.name} with {format_rotation_option(ownership.key_id)}"
    message = (
        f"{ownership.host}: {ownership.location} passes from {former_owner} to {ownership.owner}, who can then also "
        f"request any archive of it. Unless they are the same person, {remedy}. A key stays its owner's if you record "
        "the departure first (playbook compromise, keyops_departed_owner)"
    )
    return [escape_controls(message)]


def mark_reassigned(vault: Vault, items: Sequence[declared_owners.OwnedItem], keys: ObservedKeys) -> None:
    """Mark the recorded keys of people who have left whose items name a new owner. The status reads no inventory."""
    key_ids = {}
    for item in items:
        observed = keys.get(item.location)
        if observed is None:
            continue
        observed.is_reassigned = False
        if observed.certificate and item.people and not observed.has_services:
            key_ids[item] = observed.certificate.key_id
    if not key_ids:
        return

    departed_keys = standing.find_departed_keys(vault, key_ids.values())
    candidates = [item for item, key_id in key_ids.items() if key_id in departed_keys]
    skipped = declared_owners.find_departed(vault, candidates)
    for item in candidates:
        keys[item.location].is_reassigned = item not in skipped


def _find_other_owner(row: FactsRow, vault_facts: KeysInVault, declared_owner: str) -> str | None:
    """Return the owner in a key's archive, unless it has none or is in the declared owner's history already."""
    revisions = vault_facts.list_valid(row["key_id"]) if row["key_id"] else ()
    if not revisions or any(revision.key_owner == declared_owner for revision in revisions):
        return None
    if is_disk(revisions[-1].place):  # a volume with another owner gets a new disk key
        return None
    with_receipt = [revision for revision in revisions if revision.sealed_key == row["receipt"]]
    return (with_receipt or revisions)[-1].key_owner


def _explain(row: FactsRow, owner: str) -> str:
    remedy = "To remove it from the host, give it an item of its own with state: absent"
    if KeyLocation.parse(row["key"]).without_rotation_suffix == row["key"]:
        remedy = f"If it is still in use, run {ROTATE.name} with {format_rotation_option(row['key_id'] or 'KEY_ID')}"
    return escape_controls(
        f"{row['key']} is the key of a person who has left, and stays archived for {owner}. {remedy}"
    )
