# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the relays that share_handover, share_repair and share_takeover have in common."""

from __future__ import annotations

from typing import TypedDict


class IdentifyReply(TypedDict):
    """The agent ID of the keys on this machine."""

    agent_id: str


class OutgoingStatements(TypedDict):
    """The statements that an agent has signed for other agents, in base64, by the receiving agent's ID."""

    #: The statements with shares that the receiving agent keeps.
    handovers: dict[str, list[str]]
    #: The statements with shares that the receiving agent only uses to compute or verify other shares.
    releases: dict[str, list[str]]
