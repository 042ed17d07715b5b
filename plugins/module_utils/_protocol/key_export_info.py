# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and result rows of key_export_info."""

from __future__ import annotations

from typing import TypedDict

from .common import StateDirOptions
from .step import Step


class KeyItem(TypedDict):
    """An item of ``keys``."""

    key: str
    exported_to: list[str]


class Options(StateDirOptions):
    """The module's options."""

    keys: list[KeyItem]


class Row(TypedDict):
    """An item of the module's ``results``."""

    key: str
    state: str
    key_id: str | None


DEFAULT: Step[None, None, Row] = Step(None, "key_export_info")
