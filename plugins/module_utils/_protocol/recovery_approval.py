# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step, relays and rows of recovery_approval."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import AgentKeyOptions
from .approvals import KeyLocation, KeysRequest
from .common import LogHead
from .step import Step


class Options(AgentKeyOptions):
    """The module's options."""

    request_id: str
    expected_owner: str
    allow_file: bool


class ApproveRequest(KeysRequest):
    """The signed recovery request, in base64, and its keys."""

    envelope: str
    head: LogHead


class SignedApproval(TypedDict):
    """An agent's approval for one key, in base64."""

    agent_id: str
    envelope: str


class ApproveReply(TypedDict):
    """The new approvals, by key ID."""

    approvals: dict[str, SignedApproval]


class ApprovalFacts(TypedDict):
    """The members of a row that describe the approval."""

    key_id: str
    agent: str
    agent_id: str
    changed: bool
    groups: list[str]
    problems: list[str]


class KeyDescription(TypedDict):
    """The members of a row that describe the key."""

    usages: list[str]
    places: list[KeyLocation]
    #: Where the key is recovered to, if the request states it.
    target: str | None


class Row(ApprovalFacts, KeyDescription):
    """The result for one requested key."""


class ReturnValues(TypedDict):
    """The additional return values."""

    request_id: str
    key_owner: str
    reason: str
    host: str
    requester: object
    #: Why this agent could not release a share that a record lists for them.
    unreleased: list[str]


APPROVE: Step[ApproveRequest, ApproveReply, Row] = Step("approve")
