# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and return values of decision_approval."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import PostQuantumKeyOptions, SharesRequest
from .agent_proof import Row as ShareRow
from .step import Step


class Options(PostQuantumKeyOptions):
    """The step's options: those of ``AgentKeyOptions``, except that ``encryption_key`` is optional."""

    decision_id: str
    agent: str
    encryption_key: str | None
    encryption_key_passphrase: str | None
    encryption_key_pin: str | None
    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None
    wrapping_key: str | None
    wrapping_key_passphrase: str | None
    wrapping_key_pin: str | None


class CheckRequest(TypedDict):
    """The agent's shares with their post-quantum layer, in base64, by digest."""

    shares: dict[str, str]


class DecryptReply(TypedDict):
    """The agent whose encryption key decrypted the shares."""

    agent_id: str


class ApproveRequest(TypedDict):
    """The signed decision, in base64, and the agent as the records of its targets name them."""

    envelope: str
    #: The key ID of the signing key, by agent ID.
    agents: dict[str, str]
    #: The stored approvals, in base64, by agent ID.
    approvals: dict[str, list[str]]


class ApproveReply(TypedDict):
    """The new approvals, in base64, by agent ID."""

    approvals: dict[str, str]


class OwnerCount(TypedDict):
    """An item of ``key_owners``."""

    key_owner: str
    key_count: int


class HoldCount(TypedDict):
    """An item of ``holds``."""

    reason: str
    key_count: int


class AgentCount(TypedDict):
    """An item of ``former_agents``."""

    name: str
    key_count: int


class DecisionScope(TypedDict):
    """The return values that count what a decision affects."""

    key_count: int
    key_owners: list[OwnerCount]
    holds: list[HoldCount]
    former_agents: list[AgentCount]


CHECK: Step[CheckRequest, None, None] = Step("check")
DECRYPT: Step[SharesRequest, DecryptReply, ShareRow] = Step("decrypt")
APPROVE: Step[ApproveRequest, ApproveReply, None] = Step("approve")
