# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell whether a decision was carried out as far as it can be, and what to do if it was not."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_destruction import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer

_FINISHED_STATES = ("destroyed", "gone", "protected")
_MAX_AWAITED = 5


def list_remaining_steps(purpose: str, rows: Sequence[Row]) -> list[str]:
    """Return a sentence for each state of the keys that are left, and one that names the awaited agents.

    Some keys can never be protected. They count only if an agent's step is outstanding, or if no key was protected.
    """
    left = [row for row in rows if row["state"] not in _FINISHED_STATES]
    awaited = list(dict.fromkeys(row["missing"] for row in left if row["missing"]))
    if purpose == "protect" and not awaited and len(left) < len(rows):
        return []

    counts = Counter(row["state"] for row in left)
    steps = [f"{counts[state]} key(s) {state}: {_explain(purpose, state)}." for state in sorted(counts)]
    if awaited:
        steps.append(f"Waiting for: {'; '.join(awaited[:_MAX_AWAITED])}.")
    return steps


def _explain(purpose: str, state: str) -> str:
    """Return the remedy for the keys that a decision has left in this state."""
    if state == "not approved":
        collect = offer("collect more approvals with the playbook agents", "collect_replies")
        return f"{collect} (or approve_decision and merge), and {offer('run this again', 'repeat')}"

    ask = offer("ask for a new decision", "request_decision", purpose=purpose)
    if state == "held":
        release = offer("have the holds released (keyops_purpose=lift_hold)", "request_decision", purpose="lift_hold")
        return f"{release}, and {ask}"
    if state == "not protected":
        protect = offer("run protect", "run", playbook="protect")
        return f"if no agent's step is pending, {protect} and {ask}, or rotate these keys (docs/reference/agents.md)"
    return ask
