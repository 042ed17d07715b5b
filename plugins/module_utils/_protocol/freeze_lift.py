# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step, relays and rows of freeze_lift."""

from __future__ import annotations

from typing import TypedDict

from .approvals import KeyLocation
from .common import LogHead
from .step import Step


class Options(TypedDict):
    """The module's options."""

    key_id: str
    freeze_id: str
    reason: str
    agent: str
    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None


class UnfreezeRequest(TypedDict):
    """What the vault stores about the frozen key, in base64."""

    freezes: list[str]
    records: list[str]
    #: By agent ID.
    lifts: dict[str, list[str]]
    head: LogHead


class UnfreezeReply(TypedDict):
    """The new approvals to unfreeze the key, in base64, by agent ID. The newest revision's agent ID is first."""

    lifts: dict[str, str]


class FreezeRow(TypedDict):
    """One freeze of the key."""

    number: int
    reason: str
    created: str
    evidence: list[str]


class KeyDescription(TypedDict):
    """The members of a row that come from the key's records."""

    key_owners: list[str]
    usages: list[str]
    places: list[KeyLocation]


class UnfreezeRow(KeyDescription):
    """The result, as the agent's machine reports it."""

    key_id: str
    freeze_id: str
    agent: str
    changed: bool
    freezes: list[FreezeRow]


class GroupSigners(TypedDict):
    """The agents of one group of one revision who have signed."""

    record: int
    group: str
    threshold: int
    agents: list[str]


class Row(UnfreezeRow):
    """The result, with what the controller adds."""

    #: The numbers of the revisions that are unfrozen.
    lifted_for: list[int]
    signed_by: list[GroupSigners]


UNFREEZE: Step[UnfreezeRequest, UnfreezeReply, UnfreezeRow] = Step("lift")
