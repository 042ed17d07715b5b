# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of share_protection, which runs only on the controller."""

from __future__ import annotations

from typing import TypedDict

from .common import RecoveryGroupOptions


class Options(RecoveryGroupOptions):
    """The step's options."""


class Row(TypedDict):
    """One agent who has a post-quantum certificate."""

    name: str
    agent_id: str
    #: The number of shares to which the post-quantum layer was added.
    added: int
