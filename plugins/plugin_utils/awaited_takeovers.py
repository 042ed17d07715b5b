# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which agents of a new recovery group have not taken over their shares yet.

Only to tell people who is missing: nothing here is verified, and no decision depends on it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault


def find_maker(statements: Iterable[tuple[str, bytes]]) -> tuple[str, NewGroup] | None:
    """Who has made the newest shares of a new group, by agent ID, and that group with its prover.

    Args:
        statements: what the old agents have said about the new group, with the ID of who said it.
    """
    made: list[tuple[str, str, NewGroup]] = []
    for agent_id, envelope in statements:
        with contextlib.suppress(FormatError):  # whatever that is, it makes no shares
            handover = Handover.read_unverified(envelope)
            if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                made.append((handover.created, agent_id, handover.successor))
    if not made:
        return None
    dummy, maker_id, new = max(made, key=lambda item: item[:2])
    return maker_id, new


def list_awaited(vault: Vault, new: NewGroup, maker_id: str, places: Collection[handovers.Place]) -> list[Successor]:
    """Who has not taken over each share of these places that this agent has made; the prover last."""
    return [
        agent
        for agent in sorted(new.agents, key=lambda agent: agent.agent_id == new.prover_id)
        if _is_awaited(vault, new, maker_id, places, agent.agent_id)
    ]


def _is_awaited(vault: Vault, new: NewGroup, maker_id: str, places: Collection[handovers.Place], agent_id: str) -> bool:
    path_of = paths.succession if agent_id == new.prover_id else paths.takeover
    taken = {share.share for share in handovers.walk_taken(vault, new.agent_id, agent_id, path_of)}
    return any(
        share.place in places and share.digest not in taken
        for dummy, dummy2, handover in handovers.walk_handovers(vault, paths.handover, agent_id, maker_id)
        if handover.successor == new
        for share in handover.shares
    )


def describe(new: NewGroup, awaited: Iterable[Successor]) -> str:
    """What the agents of a new group have to do; ``awaited`` is that of ``list_awaited``."""
    awaited = list(awaited)
    others = [agent.name for agent in awaited if agent != new.prover]
    steps = [f"{', '.join(others)} must run take_over"] if others else []
    steps += [f"{new.prover.name} is to prove them"] if new.prover in awaited else []
    return ", and then ".join(steps) or "all agents have taken them over, and complete_handover is missing"
