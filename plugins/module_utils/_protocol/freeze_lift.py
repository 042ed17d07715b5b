# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and relays of freeze_lift."""

from __future__ import annotations

from typing import TypedDict

from .common import LogHead
from .step import Step


class Options(TypedDict):
    """The step's options."""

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


UNFREEZE: Step[UnfreezeRequest, UnfreezeReply, None] = Step("lift")
