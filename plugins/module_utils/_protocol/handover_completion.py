# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of handover_completion, which runs only on the controller."""

from __future__ import annotations

from typing import Literal, TypedDict

from .common import RecoveryGroupOptions


class CompletionOptions(TypedDict):
    """The change to complete: the departing agent, or the group that was reshared."""

    agent: str | None
    group: str | None


class Options(RecoveryGroupOptions, CompletionOptions):
    """The step's options."""


class Row(TypedDict):
    """One revision that the change affects."""

    key_id: str
    record: int
    key_owner: str
    host: str
    place: str
    usage: str
    state: Literal["completed", "missing"]
    changed: bool
