# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect and sign the shares that an agent hands over to successors, or releases to another agent of the group."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.share_transfer import OutgoingStatements
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import handover_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor


class OutgoingShares:
    """The encrypted shares that this agent sends, by the receiving agent's ID.

    Args:
        replaced_id: The ID of the agent whom the successor replaces, or the group ID of a new group.
    """

    def __init__(self, replaced_id: str, successor: Successor | NewGroup) -> None:
        self._replaced_id = replaced_id
        self._successor = successor
        self._handed: dict[str, list[HandedShare]] = {}
        self._released: dict[str, list[HandedShare]] = {}

    def __bool__(self) -> bool:
        return bool(self._handed or self._released)

    def hand_over(self, agent_id: str, share: HandedShare) -> None:
        """Add a share for the agent who holds it from now on."""
        self._handed.setdefault(agent_id, []).append(share)

    def release(self, agent_id: str, share: HandedShare) -> None:
        """Add a share for an agent who uses it to compute or verify other shares, and does not keep it."""
        self._released.setdefault(agent_id, []).append(share)

    def sign(self, signing_key: Any) -> OutgoingStatements:
        """Sign handover statements for all collected shares with a cryptography private key object."""
        signed = OutgoingStatements(handovers={}, releases={})
        for agent_id, shares in self._handed.items():
            signed["handovers"][agent_id] = self._sign(shares, signing_key, "")
        for agent_id, shares in self._released.items():
            signed["releases"][agent_id] = self._sign(shares, signing_key, agent_id)
        return signed

    def _sign(self, shares: list[HandedShare], signing_key: Any, recipient_id: str) -> list[str]:
        """Return signed handover statements in base64. ``recipient_id`` is set only if the shares are released."""
        envelopes = handover_statement.sign_handover(
            self._replaced_id, self._successor, shares, signing_key, recipient_id
        )
        return [canonical.encode_base64(envelope) for envelope in envelopes]
