# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and results of key_hold, which runs only on the controller."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    state: str
    keys: list[str] | None
    key_owner: str | None
    reason: str | None
    decision_id: str | None


class Row(TypedDict):
    """One key whose hold is to be added or released."""

    key_id: str
    changed: bool


class Result(TypedDict):
    """The return values, except ``summary``."""

    changed: bool
    results: list[Row]
