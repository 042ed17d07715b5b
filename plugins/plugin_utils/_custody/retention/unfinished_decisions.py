# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report whether a decision was carried out as far as it can be, and what to do if it was not."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from ....module_utils._base.formats.names import join_first
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.key_destruction import Row
from ..._state.ledger import decisions, destroyed_archives
from ..._state.ledger.commands import format_assignment
from ..._state.vault.contract import Vault

_FINISHED_STATES = ("destroyed", "gone", "protected")
_MAX_AWAITED = 5


def list_remaining_steps(purpose: str, rows: Sequence[Row]) -> list[Remedy]:
    """Return a sentence for each state of the keys that are left, and one that names the awaited agents.

    Some keys can never be protected. They count only if an agent's step is outstanding, or if no key was protected.
    """
    left = [row for row in rows if row["state"] not in _FINISHED_STATES]
    awaited = list(dict.fromkeys(row["missing"] for row in left if row["missing"]))
    if purpose == "protect" and not awaited and len(left) < len(rows):
        return []

    counts = Counter(row["state"] for row in left)
    steps = [f"{counts[state]} key(s) {state}: " + _explain(purpose, state) + "." for state in sorted(counts)]
    if awaited:
        steps.append(Remedy(f"Waiting for: {join_first(awaited, _MAX_AWAITED, '; ')}."))
    return steps


def list_begun_destructions(vault: Vault, rows: Sequence[Row]) -> list[Remedy]:
    """Return a sentence for each other decision that has begun to destroy keys for which this one lacks approvals.

    The agents get no letters about such keys.
    """
    unapproved_ids = [row["key_id"] for row in rows if row["state"] == "not approved"]
    marked = destroyed_archives.find_marked(vault, unapproved_ids)
    unfinished = marked - destroyed_archives.find(vault, marked)
    if not unfinished:
        return []

    counts = Counter(decisions.find_approved_for_destruction(vault, unfinished).values())
    steps = []
    for decision_id, count in sorted(counts.items()):
        steps.append(f"Another decision has begun to destroy {count} of these keys. " + advise_completing(decision_id))
    return steps


def advise_completing(decision_id: str) -> Remedy:
    """Return the remedy for a destruction that has begun under this decision."""
    text = (
        f"Run the playbook decide with keyops_purpose=destroy {format_assignment('keyops_decision_id', decision_id)}."
    )
    return offer(text, "run", playbook="decide", keyops_purpose="destroy", keyops_decision_id=decision_id)


def _explain(purpose: str, state: str) -> Remedy:
    """Return the remedy for the keys that a decision has left in this state."""
    if state == "not approved":
        collect = offer("collect more approvals with the playbook agents", "collect_replies")
        return collect + ", and " + offer("run this again", "repeat")

    if state == "in use":
        return offer("a volume depends on each, so rotate it or retire the volume, and run this again", "investigate")
    ask = offer("ask for a new decision", "request_decision", purpose=purpose)
    if state == "held":
        release = offer("have the holds released (keyops_purpose=lift_hold)", "request_decision", purpose="lift_hold")
        return release + ", and " + ask
    if state == "not protected":
        add_layers = offer("run the playbook agents", "run", playbook="agents")
        rotate = "rotate these keys (docs/reference/agents.md)"
        return "if no agent's step is pending, " + add_layers + " and " + ask + f", or {rotate}"
    return ask
