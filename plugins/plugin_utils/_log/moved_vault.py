# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A vault that went on elsewhere takes no new keys; what it has can still be read.

Its last event says where it went (plugin_utils/_tasks/vault_migration.py). The vault there has the same last event, so
the place
decides. Approving and recovering leave events, in an old vault too: each of them begins with the number of the event
that says where the vault went. So the last event alone tells, whoever writes at the same time.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The action of the event.
ACTION = "migrate"

_MOVE = re.compile(r"to (?P<destination>.+): \d+ objects, compared; from (?P<source>.+)")
_LATER = re.compile(r"after event (\d{1,12}): ")


@dataclass(frozen=True)
class Move:
    """Where a vault went, and the number of the event that says so."""

    number: int
    destination: str


def write_detail(destination: str, source: str, objects: int) -> str:
    """The event's detail."""
    return f"to {destination}: {objects} objects, compared; from {source}"


def write_detail_after(migration: Move, text: str) -> str:
    """The detail of an event that comes later."""
    return f"after event {migration.number}: {text}"


def move_of(vault: Vault, last_event: bytes | None) -> Move | None:
    """Where the vault went, by its last event; None where it did not go."""
    event = _find_event(last_event)
    if event is None:
        return None

    reference = _LATER.match(event.detail)
    if reference:
        path = paths.event(int(reference[1]))
        event = _find_event(vault.read([path]).get(path))
    if event is None or event.action != ACTION:
        return None

    match = _MOVE.fullmatch(event.detail)
    if not match or not _is_left(vault.place, match["destination"], match["source"]):
        return None
    return Move(event.number, match["destination"])


def _is_left(address: str, destination: str, source: str) -> bool:
    """Whether the vault at this place is the old one.

    A server can have several names. So a vault of the destination's kind under a third name counts as the new one: it
    is better to take a key into an old vault than to refuse all in the new one.
    """
    if not address or address == destination:
        return False
    if address == source:
        return True

    backend = address.split()[0]
    destination_backend = destination.split()[0]
    return backend != destination_backend


def _find_event(content: bytes | None) -> Event | None:
    return next(event_statement.parse_all([content]), None)
