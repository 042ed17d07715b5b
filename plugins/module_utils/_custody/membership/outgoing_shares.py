# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect and sign the shares that an agent hands over to successors, or releases to another agent of the group."""

from __future__ import annotations

from typing import Any

from ..._base.formats import canonical
from ..._pki.statements import handover_statement
from ..._pki.statements.handover_statement import HandedShare
from ..._pki.statements.successors import NewGroup, Successor
from ..._protocol.share_transfer import OutgoingStatements


class OutgoingShares:
    """The encrypted shares that this agent sends, by the receiving agent's ID.

    Args:
        replaced_id: The ID of the agent whom the successor replaces, or the group ID of a new group.
    """

    def __init__(self, replaced_id: str, successor: Successor | NewGroup) -> None:
        """Start collecting the secret shares that this recovery agent sends to others in one change of agents.

        ``replaced_id`` is the ID of the agent whom ``successor`` replaces, or the ID of the new recovery group.
        """
        self._replaced_id = replaced_id
        self._successor = successor
        self._handed: dict[str, list[HandedShare]] = {}
        self._released: dict[str, list[HandedShare]] = {}

    def __bool__(self) -> bool:
        """Return whether any secret share has been collected for sending."""
        return bool(self._handed or self._released)

    def hand_over(self, agent_id: str, share: HandedShare) -> None:
        """Queue an encrypted secret share for sending to the recovery agent who holds it from now on."""
        self._handed.setdefault(agent_id, []).append(share)

    def release(self, agent_id: str, share: HandedShare) -> None:
        """Queue an encrypted secret share for a recovery agent who only uses it to compute or verify other shares."""
        self._released.setdefault(agent_id, []).append(share)

    def sign(self, signing_key: Any) -> OutgoingStatements:
        """Sign the statements that send all queued secret shares, and return them in base64, by receiving agent.

        ``signing_key`` is a cryptography private key object.
        """
        signed = OutgoingStatements(handovers={}, releases={})
        for agent_id, shares in self._handed.items():
            signed["handovers"][agent_id] = self._sign(shares, signing_key, "")
        for agent_id, shares in self._released.items():
            signed["releases"][agent_id] = self._sign(shares, signing_key, agent_id)
        return signed

    def _sign(self, shares: list[HandedShare], signing_key: Any, recipient_id: str) -> list[str]:
        """Sign the statements that send these secret shares to another recovery agent, and return them in base64.

        ``recipient_id`` is set only if the shares are lent to that agent to compute or verify others, and not to keep.
        """
        envelopes = handover_statement.sign_handover(
            self._replaced_id, self._successor, shares, signing_key, recipient_id
        )
        return [canonical.encode_base64(envelope) for envelope in envelopes]
