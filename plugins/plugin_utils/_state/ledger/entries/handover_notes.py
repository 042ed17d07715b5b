# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the state of the handover to each new agent, for credentials that cannot read the agents' letters.

The latest note is in effect. Without one, or if it is damaged, the handover counts as closed.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from .....module_utils._base.formats import paths
from ...vault import numbered
from ...vault.contract import Vault
from . import notes

PENDING = "pending"
_CLOSED = "closed"
_FORMAT = "keyops-handover-state/1"
_MEMBERS = ("agent_id", "state", "detail")


@dataclass(frozen=True)
class HandoverState:
    """The state of the handover to one new agent.

    Attributes:
        state: ``pending``, ``declined`` or ``closed``.
        detail: Who has declined, and why.
    """

    state: str = _CLOSED
    detail: str = ""


def read(vault: Vault, agent_ids: Iterable[str]) -> dict[str, HandoverState]:
    """Return the last stored state of the transfer of secret shares to each recovery agent, by agent ID.

    It is ``pending``, ``declined`` (an agent refused it) or, by default, ``closed`` (none is under way). The playbook
    ``agents`` stores these states.
    """
    states = {}
    for agent_id, contents in numbered.read(vault, paths.handover_state, agent_ids).items():
        note = notes.load(contents[-1], _FORMAT, _MEMBERS) if contents else None
        if note:
            states[agent_id] = HandoverState(note["state"], note["detail"])
        else:
            states[agent_id] = HandoverState()
    return states


def add(vault: Vault, agent_id: str, handover: HandoverState) -> None:
    """Store a new state of the handover to an agent."""
    content = notes.dump(_FORMAT, agent_id=agent_id, state=handover.state, detail=handover.detail)
    numbered.add(vault, paths.handover_state, {agent_id: lambda _number: content})
