# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of hsm_certificate."""

from __future__ import annotations

from typing import TypedDict

from .common import StateDirOptions
from .step import Step


class KeyItem(TypedDict):
    """An item of ``keys``."""

    key: str
    pin: str | None
    certificate: str


class Options(StateDirOptions):
    """The options of hsm_certificate."""

    keys: list[KeyItem]


class Row(TypedDict):
    """The outcome for one item of ``keys``. In check mode, the members about a missing token or key are None."""

    key: str
    certificate: str
    changed: bool
    token: str | None
    serial: str | None
    object: str | None
    id: str | None
    key_id: str
    archived: bool
    signs: bool | None
    subject: str
    serial_number: str
    not_after: str


STORE: Step[None, None, Row] = Step(None)
