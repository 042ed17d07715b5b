# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of share_takeover."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import AgentKeyOptions
from .share_transfer import IdentifyReply, OutgoingStatements
from .step import Step


class SourceOptions(TypedDict):
    """The options other than the agent's keys."""

    predecessor: str | None
    group: str | None


class Options(AgentKeyOptions, SourceOptions):
    """The step's options."""


class LetterOptions(SourceOptions, total=False):
    """The options that keyops-agent derives from a letter."""

    #: The NewGroup whose prover the agent has confirmed.
    confirmed_group: object


class TakeOverRequest(TypedDict):
    """Handovers, and the revisions that they refer to by key ID, all in base64."""

    #: The departing agent's ID, or the group ID of a new group.
    predecessor_id: str
    handovers: list[str]
    records: dict[str, list[str]]


class TakeOverReply(TypedDict):
    """A signed takeover in base64 for each handover from which a share was accepted."""

    takeovers: list[str]


class TakeOverGroupRequest(TakeOverRequest):
    """Handovers that all name the same new group, and further statements in base64, by their signer's ID."""

    #: The statements with the shares that were released to the prover.
    released: dict[str, list[str]]
    #: The old agents' approvals of the new group.
    statements: dict[str, list[str]]


class TakeOverGroupReply(TakeOverReply, OutgoingStatements):
    """The takeovers, and the new shares that the agent releases to the prover."""


class Row(TypedDict):
    """One share that was handed over."""

    key_id: str
    record: int
    group: str
    changed: bool
    problem: str | None


IDENTIFY: Step[None, IdentifyReply, None] = Step("identify")
TAKE_OVER: Step[TakeOverRequest, TakeOverReply, Row] = Step("take_over")
TAKE_OVER_GROUP: Step[TakeOverGroupRequest, TakeOverGroupReply, Row] = Step("take_over_group")
