# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of share_handover."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import AgentKeyOptions, SharesRequest
from .common import AgentOption
from .share_transfer import IdentifyReply
from .step import Step


class SuccessorOptions(TypedDict):
    """The options other than the agent's keys."""

    successor: AgentOption


class Options(AgentKeyOptions, SuccessorOptions):
    """The step's options."""


class HandOverReply(TypedDict):
    """The departing agent's ID, and their signed handovers in base64."""

    agent_id: str
    handovers: list[str]


class Row(TypedDict):
    """One revision of a key."""

    key_id: str
    record: int
    key_owner: str
    #: The groups whose shares were handed over.
    groups: list[str]
    problems: list[str]
    changed: bool


IDENTIFY: Step[None, IdentifyReply, None] = Step("identify")
HAND_OVER: Step[SharesRequest, HandOverReply, Row] = Step("hand_over")
