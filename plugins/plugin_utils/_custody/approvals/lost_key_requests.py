# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Assign a host's lost keys to recovery requests. A request names one owner, so each owner's keys need their own."""

from __future__ import annotations

from collections.abc import Collection, Sequence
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
    """Find the open request of each owner of lost keys. ``rows`` describe the keys that a restoration covers."""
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
    """Return the ID of the last usable request that covers these lost keys, and only returns keys to their locations.

    It may include a key that is present, because a killed run may have restored that without recording it.
    """
    for request in reversed(requests):
        if not lost_ids.issubset(request["key_ids"]) or not stored_requests.can_continue(vault, request["request_id"]):
            continue
        destinations = stored_requests.read_destinations(vault, request["request_id"])
        if all(_belongs_at(key_id, destinations.get(key_id), rows) for key_id in request["key_ids"]):
            return request["request_id"]
    return None


def _belongs_at(key_id: str, destination: str | None, rows: Sequence[Row]) -> bool:
    """Return whether a key is expected at its destination. After a rotation, another key is."""
    if not destination:
        return False
    identity = KeyLocation.parse(destination).identity
    return any(row["key_id"] == key_id and KeyLocation.parse(row["key"]).identity == identity for row in rows)
