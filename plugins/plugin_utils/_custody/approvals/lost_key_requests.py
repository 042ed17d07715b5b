# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Assign a host's lost keys to recovery requests. A request names one owner, so each owner's keys need their own."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.lost_key_info import LostRow, PendingRequest, Row
from ..._state.vault.contract import Vault
from . import stored_requests


@dataclass(frozen=True)
class Plan:
    """The lost keys with their open requests, and the IDs of the requests with which a restoration continues."""

    lost: list[LostRow]
    request_ids: list[str]


def choose_owner(host: str, default: str | None, declared: str | None, archived_for: Collection[str]) -> str | None:
    """Return the owner to name in the request for a lost key.

    That is the owner in the key's item (``declared``), if the key is archived for them. The host's owner (``default``)
    takes precedence if the operator has set it to another of the key's owners, whose agents may be needed.
    """
    is_chosen = default != host and default in archived_for
    if declared in archived_for and not is_chosen:
        return declared
    return default


def plan(vault: Vault, lost: Sequence[LostRow], rows: Sequence[Row], requests: Sequence[PendingRequest]) -> Plan:
    """Find the open request of each owner of lost keys. ``rows`` describe all the host's key locations."""
    lost_ids_by_owner: dict[str | None, set[str | None]] = {}
    for row in lost:
        lost_ids_by_owner.setdefault(row["request_owner"], set()).add(row["key_id"])
    if not lost:
        lost_ids_by_owner[None] = set()  # a killed run may have restored all keys, and left its request open

    request_id_by_owner = {}
    for owner, lost_ids in lost_ids_by_owner.items():
        request_id_by_owner[owner] = _find_open_request(vault, requests, rows, lost_ids)

    assigned: list[LostRow] = [{**row, "request_id": request_id_by_owner[row["request_owner"]]} for row in lost]
    request_ids = [request_id for request_id in dict.fromkeys(request_id_by_owner.values()) if request_id]
    return Plan(assigned, request_ids)


def _find_open_request(
    vault: Vault, requests: Sequence[PendingRequest], rows: Sequence[Row], lost_ids: set[str | None]
) -> str | None:
    """Return the ID of the last usable request that covers these lost keys, and only keys of the host.

    It may include a key that is present, because a killed run may have restored that without recording it.
    """
    own_ids = {row["key_id"] for row in rows}
    for request in reversed(requests):
        fits = own_ids.issuperset(request["key_ids"]) and lost_ids.issubset(request["key_ids"])
        if not fits or not stored_requests.can_continue(vault, request["request_id"]):
            continue
        if not _is_outdated(stored_requests.read_destinations(vault, request["request_id"]), rows):
            return request["request_id"]
    return None


def _is_outdated(destinations: Mapping[str, str], rows: Sequence[Row]) -> bool:
    """Return whether a request has a destination that now belongs to another key, as after a rotation."""
    key_ids_by_location: dict[str, set[str]] = {}
    for row in rows:
        if row["key_id"]:
            key_ids_by_location.setdefault(KeyLocation.parse(row["key"]).identity, set()).add(row["key_id"])
    for key_id, destination in destinations.items():
        expected = key_ids_by_location.get(KeyLocation.parse(destination).identity)
        if expected and key_id not in expected:
            return True
    return False
