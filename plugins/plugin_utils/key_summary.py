# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The few lines with which a playbook says what it did to archived keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

_LISTED = 10


def summarize(vault: Vault, states: Mapping[str, str]) -> list[str]:
    """A line for each of the first keys, those in rare states first, and the number of the others in each state."""
    counts = Counter(states.values())
    ordered = sorted(states, key=lambda key_id: counts[states[key_id]])
    lines = []
    for key_id, series in records.walk(vault, ordered[:_LISTED]).items():
        known = [f" ({item.key_owner}, {item.host}:{item.place})" for item in series if isinstance(item, Record)]
        lines.append(show(f"{key_id[:16]}{''.join(known[-1:])}: {states[key_id]}"))
    rest = Counter(states[key_id] for key_id in ordered[_LISTED:])
    return [*lines, *(show(f"{count} more: {state}") for state, count in rest.items())]
