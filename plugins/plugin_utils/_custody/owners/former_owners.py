# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a key its owner's, even if its item names a new owner.

An item describes a location, and a workstation's locations pass to its next user. An archive under that user's name
would release the former owner's key with every request for the new owner's keys. So a key passes on only if its item
has ``former_owner``, and never if that person has left. A key may pass to its host, but still counts as its last
person's when the item names another.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import KeyExists
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._protocol.key_archive import FactsRow, KeyItem
from ..._state.ledger import held_owners, owner_spellings, standing
from ..._state.ledger.commands import format_rotation_option
from ..._state.ledger.entries import owner_notes
from ..._state.ledger.entries.observed_keys import ObservedKeys
from ..._state.vault.contract import Vault
from ..archive.keys_in_vault import KeysInVault
from . import declared_owners


@dataclass(frozen=True)
class Takeover:
    """A key of ``owner`` whose item names ``new_owner``. If its owner ``has_left``, no option passes it on."""

    location: str
    key_id: str
    owner: str
    new_owner: str
    has_left: bool = False

    def describe(self) -> Message:
        """Return the message, for a step that has continued with the key's real owner."""
        cause = f"{self.location} is the key of {self.owner}, so it does not pass to {self.new_owner}"
        rotation = f"run {APPLY.name} with {format_rotation_option(self.key_id)}"
        alternative = f"If both are the same person or service, set former_owner to {self.owner} in the item"
        if self.has_left:
            alternative = f"To keep it only for old data, set key_owner to {self.owner}, who has left"
        remedy = (
            escape_controls(f"To generate a key for {self.new_owner}, ")
            + offer(rotation, "run", playbook="apply", keyops_rotate_key_ids=self.key_id)
            + escape_controls(f". {alternative}")
        )
        return Message("key-of-another-owner", escape_controls(cause), remedy, place=self.location)

    def explain(self) -> KeyExists:
        """Return the error for a step that does not happen."""
        return self.describe().build_error(KeyExists)

    def explain_successor(self) -> KeyExists:
        """Return the error for a rotation whose successor is this key."""
        cause = f"The successor of {self.location} is the key of {self.owner}, so it does not pass to {self.new_owner}"
        remedy = offer("Restore the item's former key_owner and names until this rotation has finished", "correct")
        return Message("key-of-another-owner", escape_controls(cause), remedy, self.location).build_error(KeyExists)


@dataclass(frozen=True)
class OwnedKeys:
    """The items of key_archive, each with the owner that its archive must name.

    Attributes:
        advice: A message for each key that stays with a person who has left.
        takeovers: The keys in use that stay with another person.
    """

    items: list[KeyItem]
    advice: list[Message]
    takeovers: list[Takeover] = field(default_factory=list)


def keep(
    vault: Vault,
    host: str,
    items: Sequence[KeyItem],
    rows: Sequence[FactsRow],
    vault_facts: KeysInVault,
    default_owner: str,
) -> OwnedKeys:
    """Return the items, with the recorded owner for each key that must not pass to its item's owner.

    ``rows`` has the host's facts about each item. The vault is read only for keys that would get a new owner.
    """
    recorded_owners = {}
    for index, (item, row) in enumerate(zip(items, rows)):
        owner = _find_other_owner(row, vault_facts, host, item["key_owner"] or default_owner)
        if owner:
            recorded_owners[index] = owner
    if not recorded_owners:
        return OwnedKeys(list(items), [])

    departed_keys = standing.find_departed_keys(vault, (str(rows[index]["key_id"]) for index in recorded_owners))
    departed_owners = standing.find_departed_owners(vault, recorded_owners.values())
    kept = OwnedKeys(list(items), [])
    for index, owner in recorded_owners.items():
        item = items[index]
        location = rows[index]["key"]
        key_id = str(rows[index]["key_id"])
        new_owner = item["key_owner"] or default_owner
        hosts = {host, *(revision.host for revision in vault_facts.list_valid(key_id))}
        has_left = key_id in departed_keys or owner_spellings.normalize(owner) in departed_owners
        is_takeover = _is_takeover(owner, new_owner, item["former_owner"], hosts)
        if not has_left and not is_takeover:
            continue
        kept.items[index] = {**item, "key_owner": owner}
        if has_left:
            kept.advice.append(_explain(rows[index], owner))
        is_in_use = KeyLocation.parse(location).without_rotation_suffix == location  # an old key stays its owner's
        if is_in_use and is_takeover:
            kept.takeovers.append(Takeover(location, key_id, owner, new_owner, has_left))
    return kept


def find_takeovers(
    vault: Vault | None, host: str, key_ids: Mapping[str, str], items: Iterable[declared_owners.OwnedItem]
) -> dict[str, Takeover]:
    """Return, by the location of an item, each of these keys that is another person's. ``key_ids`` is by location.

    A departure has its own rules for certificates. So the key of a person who has left is among them only if its
    item has no certificate.
    """
    personal = [item for item in items if item.location in key_ids and item.owner != host and not item.is_ca]
    if vault is None or not personal:
        return {}
    owners = held_owners.read(vault, host, {key_ids[item.location] for item in personal})

    takeovers = []
    of_host = set()
    for item in personal:
        key_id = key_ids[item.location]
        held = owners.get(key_id)
        if held is None or item.owner in held.names:
            continue
        if held.last_person and _is_takeover(held.last_person, item.owner, item.former_owner, held.hosts):
            takeovers.append(Takeover(item.location, key_id, held.last_person, item.owner))
            if held.names[-1] in held.hosts:  # a departure does not end such a key
                of_host.add(key_id)
    if not takeovers:
        return {}

    departed_keys = standing.find_departed_keys(vault, [takeover.key_id for takeover in takeovers])
    departed_owners = standing.find_departed_owners(vault, [takeover.owner for takeover in takeovers])
    uncertified = {item.location for item in personal if not item.is_certified}
    found = {}
    for takeover in takeovers:
        has_left = takeover.key_id in departed_keys or (
            takeover.key_id not in of_host and owner_spellings.normalize(takeover.owner) in departed_owners
        )
        if not has_left or takeover.location in uncertified:
            found[takeover.location] = replace(takeover, has_left=has_left)
    return found


def note_owners(
    vault: Vault, host: str, locations: Mapping[str, str], items: Sequence[declared_owners.OwnedItem]
) -> None:
    """Note the owners of the certified keys, except for those of other persons. ``locations`` is by key ID."""
    changes = owner_notes.find_changes(vault, host, locations, declared_owners.list_certified_owners(items))
    taken: set[str] = set()
    for suffix in ("", owner_notes.SUCCESSOR_SUFFIX):  # a key and its successor have one item
        key_ids = {one.location.removesuffix(suffix): one.key_id for one in changes if one.location.endswith(suffix)}
        taken.update(takeover.key_id for takeover in find_takeovers(vault, host, key_ids, items).values())
    owner_notes.add(vault, host, [change for change in changes if change.key_id not in taken])


def _is_takeover(owner: str, new_owner: str, former_owner: str | None, hosts: Collection[str]) -> bool:
    """Return whether a key would pass from one person to another. ``former_owner`` is the option of its item."""
    if owner in hosts or new_owner in hosts:
        return False
    names = {owner_spellings.normalize(name) for name in (new_owner, former_owner) if name}
    return owner_spellings.normalize(owner) not in names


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


def _find_other_owner(row: FactsRow, vault_facts: KeysInVault, host: str, declared_owner: str) -> str | None:
    """Return the owner in a key's archive, unless it has none or is in the declared owner's history already."""
    revisions = vault_facts.list_valid(row["key_id"]) if row["key_id"] else ()
    if not revisions or any(revision.key_owner == declared_owner for revision in revisions):
        return None
    if is_disk(revisions[-1].place):  # a volume with another owner gets a new disk key
        return None
    with_receipt = [revision for revision in revisions if revision.sealed_key == row["receipt"]]
    owner = (with_receipt or revisions)[-1].key_owner
    hosts = {host, *(revision.host for revision in revisions)}
    if owner in hosts and declared_owner not in hosts:
        return next((revision.key_owner for revision in reversed(revisions) if revision.key_owner not in hosts), owner)
    return owner


def _explain(row: FactsRow, owner: str) -> Message:
    remedy = "To remove it from the host, give it an item of its own with state: absent"
    if KeyLocation.parse(row["key"]).without_rotation_suffix == row["key"]:
        remedy = f"If it is still in use, run {APPLY.name} with {format_rotation_option(row['key_id'] or 'KEY_ID')}"
    cause = escape_controls(f"{row['key']} is the key of a person who has left, and stays archived for {owner}")
    return Message("key-stays-with-leaver", cause, Remedy(remedy), row["key"], row["key_id"] or "")
