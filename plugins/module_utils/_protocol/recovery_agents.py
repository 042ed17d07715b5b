# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of recovery_agents, which runs only on the controller."""

from __future__ import annotations

from typing import TypedDict

from .common import PolicyOptions, RecoveryGroupOptions
from .key_destruction import ExpectedHeadOptions


class Options(RecoveryGroupOptions, PolicyOptions, ExpectedHeadOptions):
    """The module's options."""

    letters_dir: str | None
    proof_sample: str | None
    unfreeze: str | None
    write_off: list[str]
    reason: str | None


class Row(TypedDict):
    """One open letter to a recovery agent."""

    agent: str
    step: str
    #: When the letter was created.
    sent: str
    state: str
    reason: str
    files: list[str]
    #: Whether this run has written the letter's files.
    new: bool
    #: Whether the letter needs no reply.
    optional: bool
