# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select from a host's open recovery requests the keys that one list of items declares.

A request may also cover the keys of other lists. Those are never selected: only a key's own item has its passphrase
and owner. The request stays open on the host until all its keys are back.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, TypedDict

from ....module_utils._base.errors import FormatError, RecoveryError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.receipt_files import normalize_location
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys import key_patterns
from ....module_utils._protocol.lost_key_info import InspectRow
from ..._custody.approvals import stored_requests
from ..._state.vault.contract import Vault
from . import derived_items

_Item = Mapping[str, Any]


class RequestedKey(TypedDict):
    """A key of an open request. It has no secret, because a routine's journal stores it."""

    request_id: str
    key_id: str
    #: Its destination.
    key: str


class InspectedKey(RequestedKey):
    """A requested key that can be recovered to its destination, or is there already."""

    is_present: bool


class RequestedValues(TypedDict):
    """The keys to recover for one list."""

    requested: list[InspectedKey]


class Items:
    """The items of one list, including its patterns."""

    def __init__(self, items: Sequence[_Item]) -> None:
        self._patterns = [item for item in items if item.get("match") is not None]
        self._by_location = {normalize_location(item["key"]): item for item in items if item.get("match") is None}

    def encode_patterns(self) -> list[str]:
        """Return the patterns as a host needs them."""
        return [pattern.encode() for pattern in key_patterns.list_patterns(self._patterns)]

    def find_owning(self, location: str) -> _Item:
        """Return the item that declares a location, or whose successor or old key is there; or no options."""
        normalized = normalize_location(location)
        item = derived_items.find_item(normalized, self._by_location)
        return item or key_patterns.find_item(normalized, self._patterns) or {}

    def is_declared(self, location: str) -> bool:
        """Return whether a location is that of an item's current key."""
        return bool(self.find_owning(location)) and KeyLocation.parse(location).without_rotation_suffix == location

    def lacks_passphrase(self, location: str) -> bool:
        """Return whether a location has an item without the option ``passphrase``."""
        item = self.find_owning(location)
        return bool(item) and item.get("passphrase") is None

    def find_options(self, location: str) -> _Item:
        """Return the options with which a key is written to a location of this list."""
        normalized = normalize_location(location)
        if derived_items.find_item(normalized, self._by_location):
            return derived_items.find_recovery_options(normalized, self._by_location)
        return derived_items.select_match_options(self.find_owning(location))


def list_requested(
    vault: Vault, request_ids: Iterable[str], items: Items, expected: Mapping[str, str]
) -> tuple[list[RequestedKey], list[Message]]:
    """Return the keys that these requests restore to the items' locations, and a message for each unusable request.

    Args:
        expected: By location, the IDs of the archived keys that the host should have. A key that is requested without
            a destination returns to its location, so an older key never takes the place of the current one.
    """
    locations = {key_id: location for location, key_id in expected.items()}
    keys = []
    unusable = []
    for request_id in request_ids:
        skipped = f"the recovery request {request_id} is skipped"
        if not stored_requests.can_continue(vault, request_id):
            cause = f"{skipped}: the vault lacks it, or it is void"
            remedy = Remedy("If a key is still lost, request it again")
            unusable.append(Message("void-request-skipped", cause, remedy, place=request_id))
            continue
        try:
            request = stored_requests.read_verified(vault, request_id)
        except (FormatError, RecoveryError) as error:
            cause = f"{skipped}: {error.cause}"
            unusable.append(Message("invalid-request-skipped", cause, error.remedy, place=request_id))
            continue
        for key_id in request.key_ids:
            destination = request.get_destination(key_id) or locations.get(key_id)
            if destination and items.find_owning(destination):
                keys.append(RequestedKey(request_id=request_id, key_id=key_id, key=destination))
    return keys, unusable


def drop_obstructed(
    keys: Sequence[RequestedKey], rows: Mapping[str, InspectRow], expected: Mapping[str, str]
) -> tuple[list[InspectedKey], list[Message]]:
    """Return the keys whose destination is free or has them, and a message for each other key.

    One obstructed key would stop the recovery of its whole request. ``rows`` has what the host found, by destination.
    """
    usable = []
    obstructed = []
    for key in keys:
        row = rows[key["key"]]
        is_present = row["key_id"] == key["key_id"] and not row["problem"]
        obstacle = None if is_present else _find_obstacle(key, row, expected)
        if obstacle:
            problem = f"key {key['key_id'][:16]}... is requested, but is not recovered to {key['key']}: {obstacle}"
            cause = escape_controls(problem)
            obstructed.append(Message("requested-key-obstructed", cause, place=key["key"], key_id=key["key_id"]))
        else:
            usable.append(InspectedKey(**key, is_present=is_present))
    return usable, obstructed


def _find_obstacle(key: RequestedKey, row: InspectRow, expected: Mapping[str, str]) -> str | None:
    """Return why a missing key must not be written to its destination, or None."""
    if KeyLocation.parse(key["key"]).capabilities.holds_key_history:  # it is added to the other keys of that file
        return None
    if row["exists"] and row["problem"]:
        return f"{row['problem']}. Correct its item, or move the file away, and run this again"
    belongs_there = expected.get(normalize_location(key["key"])) or key["key_id"]
    if row["exists"] or belongs_there != key["key_id"]:
        return "another key belongs there now. Request the key to another path, or let the request expire"
    return None
