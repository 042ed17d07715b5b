# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""State in the event log which key a rotation has replaced, and read that back.

The notes on replaced keys are cheaper to read, but the duty restorer has no access to them. Both are hosts' claims.
"""

from __future__ import annotations

import re

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_index
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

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
