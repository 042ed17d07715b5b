# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of share_repair."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import AgentKeyOptions, RecordsAndShares
from .common import AgentOption, GroupOption
from .share_transfer import IdentifyReply, OutgoingStatements
from .step import Step


class ChangeOptions(TypedDict):
    """The options other than the agent's keys."""

    lost: str | None
    recipient: str
    recipient_post_quantum_certificate: str | None
    successor: AgentOption | None
    new_group: GroupOption | None
    prover: str | None
    minimum_threshold: int


class Options(AgentKeyOptions, ChangeOptions):
    """The step's options."""


class LetterOptions(ChangeOptions, total=False):
    """The options that keyops-agent derives from a letter."""

    #: Limits the change to revisions that have this group.
    old_group_id: str


class RepairRequest(TypedDict):
    """The agent's shares by key ID, and the shares that other agents have released."""

    #: The lost agent's ID, or the group ID of a new group.
    lost_id: str
    recipient_id: str
    keys: dict[str, RecordsAndShares]
    #: Statements in base64, by the releasing agent's ID.
    released: dict[str, list[str]]


class RepairReply(OutgoingStatements):
    """The agent's ID and signed statements."""

    agent_id: str


class Row(TypedDict):
    """One group of one revision of a key."""

    key_id: str
    record: int
    group: str
    key_owner: str
    changed: bool
    problem: str | None


IDENTIFY: Step[None, IdentifyReply, None] = Step("identify")
REPAIR: Step[RepairRequest, RepairReply, Row] = Step("repair")
