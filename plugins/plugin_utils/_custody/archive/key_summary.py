# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the short summary in which a playbook reports what it did to archived keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TypedDict, final

from ....module_utils._base.errors import HandoverIncomplete
from ....module_utils._base.formats.names import escape_controls, list_first
from ....module_utils._protocol.common import TaskResult
from ..._state.ledger import records
from ..._state.vault.contract import Vault

#: The maximum number of keys that a summary names.
_MAX_NAMED_KEYS = 10


@final  # lets mypy distinguish the rows by ``"key_owner" in row``
class _KeyRow(TypedDict):
    """The members of a result row that the summary shows."""

    key_id: str
    changed: bool


class _OwnedKeyRow(TypedDict):
    """The same members of a row that also names the key's owner."""

    key_id: str
    changed: bool
    key_owner: str


def summarize(vault: Vault, states: Mapping[str, str]) -> list[str]:
    """Return summary lines on what a playbook did to archived keys: a few keys by owner and location, then counts.

    Keys with rare outcomes come first.

    Args:
        states: The outcome to report, by key ID.
    """
    counts = Counter(states.values())
    key_ids = sorted(states, key=lambda key_id: counts[states[key_id]])

    lines = []
    for key_id, revisions in records.read_valid(vault, key_ids[:_MAX_NAMED_KEYS]).items():
        name = key_id[:16]
        if revisions:
            latest = revisions[-1]
            name += f" ({latest.key_owner}, {latest.host}:{latest.place})"
        lines.append(escape_controls(f"{name}: {states[key_id]}"))

    remaining_counts = Counter(states[key_id] for key_id in key_ids[_MAX_NAMED_KEYS:])
    for state, count in remaining_counts.items():
        lines.append(escape_controls(f"{count} more: {state}"))
    return lines


def build_handover_result(
    rows: Sequence[_KeyRow | _OwnedKeyRow], verb: str, unfinished: Mapping[str, str], remedy: str, check_mode: bool
) -> TaskResult:
    """Return the task result of one step in transferring a recovery agent's secret shares to a successor.

    It is a failure if any key is unfinished.

    Args:
        rows: The module's ``results``, one entry per key.
        verb: What happened to the keys that changed, for example ``handed over``.
        unfinished: By key ID, why the step is not done.
        remedy: Who must do what if a key is unfinished.
    """
    outcome = f"would be {verb}" if check_mode else verb
    outcomes = {}
    for row in rows:
        if row["changed"]:
            owner = f" (owner {row['key_owner']})" if "key_owner" in row else ""
            outcomes[row["key_id"]] = outcome + owner

    result = {"changed": bool(outcomes), "results": rows, "summary": format_key_lines(outcomes)}
    if not unfinished:
        return result
    reasons = "; ".join(format_key_lines(unfinished))
    message = f"{len(unfinished)} key(s) not {verb}: {reasons}. {remedy}"
    return {**result, "failed": True, "error_class": HandoverIncomplete.__name__, "msg": message}


def format_key_lines(texts: Mapping[str, str]) -> list[str]:
    """Format texts by key ID as lines of ``short ID: text``; after the first few, only say how many more there are."""
    lines = [f"{key_id[:16]}: {texts[key_id]}" for key_id in sorted(texts)]
    return list_first(lines, _MAX_NAMED_KEYS)
