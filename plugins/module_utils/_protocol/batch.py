# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the batch, in which applied_keys run steps of several modules in one call."""

from __future__ import annotations

from typing import Any, TypedDict

from .common import Diff, MessageRow, RemedyRow
from .disk_keys import Volume
from .passphrases import Change


class BatchStep(TypedDict):
    """One step of a module."""

    module: str
    step: str | None
    relay: object
    #: Run it in check mode.
    predict: bool
    #: They replace the task's options.
    options: dict[str, Any]


class StepReply(TypedDict, total=False):
    """The return values of one step, including its relay, or the step's failure."""

    changed: bool
    results: list[Any]
    relay: object
    diff: list[Diff]
    messages: list[MessageRow]
    failed: bool
    msg: str
    error_class: str
    remedies: list[RemedyRow]


class Predictions(TypedDict, total=False):
    """The changes that check mode has left out, and on which the steps depend."""

    predicted_passphrases: list[Change]


class BatchRequest(Predictions):
    """The work of one call."""

    #: They run in order, up to the first failure.
    steps: list[BatchStep]
    #: They run afterwards, change nothing, and do not depend on each other.
    inspections: list[BatchStep]


class BatchReply(TypedDict):
    """The outcome of one call."""

    replies: list[StepReply]
    inspections: list[StepReply]
    #: The header of each item of the option ``disks``, before the first step.
    volumes: list[Volume]
