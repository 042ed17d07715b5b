# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and row of the module requester_certificate."""

from __future__ import annotations

from typing import TypedDict

from .common import ExistingKeyItem
from .step import Step


class Options(ExistingKeyItem):
    """The module's options."""

    certificate: str
    name: str


class _OptionalRow(TypedDict, total=False):
    predicted: str


class Row(_OptionalRow):
    """The certificate file."""

    path: str
    changed: bool


ISSUE: Step[None, None, Row] = Step(None)
