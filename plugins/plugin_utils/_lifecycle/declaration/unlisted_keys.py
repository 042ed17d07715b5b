# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which requested keys the roles withhold, and what brings each of them back.

Only an item supplies a passphrase, an owner and a mode. So a key is withheld if it has no item, or if it was encrypted
and its item has no ``passphrase``. A description can add a reason or choose a remedy, but never releases a key.
Nothing here applies to a destination that the operator gives together with its options.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls, is_valid_name
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ....module_utils._protocol.lost_key_info import Row
from ..._state.ledger import commands, key_managers
from ..._state.ledger.entries import item_descriptions
from ..._state.ledger.key_managers import Coverage, Manager
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class Destination:
    """Where a requested key is to be written.

    Attributes:
        revisions: The valid revisions of its archive record.
        has_passphrase_option: Whether its item has ``passphrase``, even an empty one.
    """

    key_id: str
    location: str
    revisions: Sequence[Record] = field(repr=False)
    has_passphrase_option: bool = False


@dataclass(frozen=True)
class Withheld:
    """A key that is not written.

    Attributes:
        needs_edit: Whether no command recovers it before the operator has edited an item.
    """

    destination: Destination
    manager: Manager
    was_encrypted: bool
    needs_edit: bool


def list_coverage(locations: Iterable[str], encoded_patterns: Iterable[str] | None) -> list[Coverage]:
    """Return what a module's options ``_listed_keys`` and ``_listed_patterns`` declare."""
    return [*locations, *map(KeyPattern.parse, encoded_patterns or ())]


def find_withheld(
    vault: Vault,
    host: str,
    declared: Collection[Coverage],
    inventory_hosts: Collection[str],
    destinations: Sequence[Destination],
) -> list[Withheld]:
    """Return those of the keys that must not be written with the items that cover ``declared``."""
    if not destinations:
        return []
    # A host that has archived one of the keys, and has left the inventory, may be this host under its former name.
    origins = {revision.host for destination in destinations for revision in destination.revisions}
    managers = key_managers.read_renamed(vault, host, declared, origins.difference(inventory_hosts))
    withheld = []
    for destination in destinations:
        manager = managers.find(destination.location)
        if manager.is_item and destination.has_passphrase_option:
            continue
        was_encrypted = _was_encrypted(vault, destination, manager)
        if manager.is_item and not was_encrypted:
            continue
        # A key that returns to its own location may have had a passphrase that no run has described.
        needs_edit = not manager.is_play and (was_encrypted or _is_own_location(destination))
        withheld.append(Withheld(destination, manager, was_encrypted, needs_edit))
    return withheld


def _was_encrypted(vault: Vault, destination: Destination, manager: Manager) -> bool:
    """Return whether a key for a file is described as encrypted: at its destination, or else where it was archived."""
    if KeyLocation.parse(destination.location).file is None:
        return False
    description = manager.description
    if description is None and destination.revisions:
        latest = destination.revisions[-1]
        description = key_managers.read(vault, latest.host, ()).find(latest.place).description
    return description is not None and description.is_encrypted


def _is_own_location(destination: Destination) -> bool:
    """Return whether a key was archived from its destination."""
    name = item_descriptions.build_name(destination.location)
    return any(item_descriptions.build_name(revision.place) == name for revision in destination.revisions)


def offer_play(manager: Manager, inventory: Iterable[str]) -> Remedy:
    """Return the remedy with the command that recovers the keys of a team's play."""
    return manager.offer_play(inventory, keyops_apply_recover="true")


def explain(withheld: Sequence[Withheld], inventory: Sequence[str], request_id: str) -> dict[str, OptionError]:
    """Return the refusal of each key by its ID. Keys that one command recovers have the same remedy."""
    errors = {}
    for key in withheld:
        location = _show(key.destination.location)
        remedy = _choose_remedy(key, withheld, inventory, request_id)
        if key.manager.is_item:
            cause = f"{location} is withheld, because the key was encrypted, and its item has no passphrase"
            message = Message("recovery-lacks-passphrase", cause, remedy)
        else:
            holder = "only your own play has its item" if key.manager.is_play else "it has no item"
            cause = f"{location} is withheld, because {holder}, which supplies the passphrase and the owner"
            message = Message("recovery-without-item", cause, remedy)
        errors[key.destination.key_id] = message.build_error(OptionError)
    return errors


def list_remedies(withheld: Sequence[Withheld], inventory: Sequence[str], request_id: str) -> list[Remedy]:
    """Return the distinct remedies of these keys. Those with a command come last."""
    ordered = sorted(withheld, key=lambda key: not key.needs_edit)
    return list(dict.fromkeys(_choose_remedy(key, withheld, inventory, request_id) for key in ordered))


def _choose_remedy(key: Withheld, withheld: Sequence[Withheld], inventory: Sequence[str], request_id: str) -> Remedy:
    location = _show(key.destination.location)
    if key.manager.is_play:
        return offer_play(key.manager, inventory)
    if key.manager.is_item:
        add = offer(f"Set passphrase in the item of {location}, or passphrase: '' to store it unencrypted", "correct")
        return add + ", and then recover it. The request and its approvals stay valid"
    if key.needs_edit:
        return offer(f"Declare {location} in keyops_keys, and then recover it", "correct") + (
            ". Or recover it with its options in keyops_recover_keys, or with keyops_apply_recover=true in a play "
            "that declares it. The request and its approvals stay valid"
        )
    copies = [other.destination for other in withheld if other.manager.is_unknown and not other.needs_edit]
    return _offer_copies(key.manager.host, copies, inventory, request_id)


def _offer_copies(host: str, copies: Sequence[Destination], inventory: Sequence[str], request_id: str) -> Remedy:
    """Return the command that writes keys to the new locations that the operator has requested for them."""
    items = [{"key_id": copy.key_id, "key": copy.location} for copy in copies]
    variables = {"keyops_host": host, "keyops_request_id": request_id}
    options = [commands.format_variable(name, value) for name, value in variables.items()]
    options.append(commands.format_variables({"keyops_recover_keys": items}))
    command = escape_controls(commands.format_command(inventory, "recover", *options))
    text = f"To write the key without a passphrase, run {command}"
    return offer(text, "run", playbook="recover", keyops_recover_keys=json.dumps(items), **variables)


def _show(location: str) -> str:
    """Return a location as its item would have it, without the query of a URI."""
    return escape_controls(item_descriptions.build_name(location))


def select_lost(rows: Iterable[Row]) -> dict[str, str]:
    """Return, by location, the IDs of the lost keys that have no item, and that an item would have requested."""
    lost: dict[str, str] = {}
    for row in rows:
        if row["state"] == "lost" and not row["named"] and row["key_id"] and _is_requestable(row["key"]):
            lost.setdefault(age_locations.get_file(row["key"]), row["key_id"])
    return lost


def is_expected(row: Row) -> bool:
    """Return whether a row is that of a current, archived key which the task does not name."""
    return not row["named"] and row["first_archived"] is not None and _is_requestable(row["key"])


def _is_requestable(key: str) -> bool:
    """Return whether a key is requested, or offered in a command, although only the vault names its location.

    Successors and old keys are not. Nor is a location that Ansible would evaluate in a printed command: any archiver
    can store one. Nor is a location that no recovery request can name.
    """
    location = age_locations.get_file(key)
    is_current = KeyLocation.parse(location).without_rotation_suffix == location
    return is_current and "{" not in location and is_valid_name(location, MAX_LOCATION_LENGTH)
