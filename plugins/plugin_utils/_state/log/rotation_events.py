# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""State in the event log which key a rotation has replaced, and read that back.

The notes on replaced keys are cheaper to read, but the duty restorer has no access to them. Both are hosts' claims.
"""

from __future__ import annotations

import bisect
import datetime
import re
from collections.abc import Iterable

from ....module_utils._base.formats import paths, times
from ....module_utils._pki.statements import event_statement
from ..vault.contract import Vault
from . import event_index, event_log

_EVENTS_PER_BATCH = 50
_REPLACEMENT = re.compile(r"replaces ([0-9a-f]{64}): ")
_ROTATIONS = event_index.Selection(
    "rotate",
    may_select=lambda content: content.startswith((b'{"action":"rotate"', b'{"payload":')),  # unsigned or signed
    selects=lambda event: event.action == "rotate" and event.outcome == "success",
)


def describe_replacement(old_key_id: str, location: str) -> str:
    """Return the text that a rotation's event has for the new key."""
    return f"replaces {old_key_id}: {location}"


def read_replaced_keys(vault: Vault) -> dict[str, set[str]]:
    """Return, by key ID, the IDs of the keys that it has replaced on any host. This reads the whole log."""
    events, _index = event_index.read_selected(vault, _ROTATIONS)
    replaced: dict[str, set[str]] = {}
    for event in events:
        for key_id, text in event.keys:
            if match := _REPLACEMENT.search(text):
                replaced.setdefault(key_id, set()).add(match[1])
    return replaced


def find_replacement_time(vault: Vault, key_id: str, not_before: datetime.datetime | None) -> str | None:
    """Return when any host first logged that it has replaced a key, or None. The search begins at ``not_before``."""

    def is_recent(number: int) -> bool:
        return not_before is None or all(times.parse(event.time) >= not_before for event in _read(vault, [number]))

    numbers = range(1, event_log.read_head(vault).number + 1)
    first_recent = bisect.bisect_left(numbers, True, key=is_recent)
    for start in range(first_recent, len(numbers), _EVENTS_PER_BATCH):
        events = _read(vault, numbers[start : start + _EVENTS_PER_BATCH])
        for event in filter(_ROTATIONS.selects, events):
            if any(key_id in _REPLACEMENT.findall(text) for _new_id, text in event.keys):
                return event.time
    return None


def _read(vault: Vault, numbers: Iterable[int]) -> Iterable[event_statement.Event]:
    """Return the valid events with these numbers, in order."""
    contents = vault.read(map(paths.event, numbers))
    return event_statement.parse_all(contents[path] for path in sorted(contents))
