# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and the result of _create_vault."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options. It has only ``vault``, which the action opens."""


class Result(TypedDict):
    """The module's result."""

    changed: bool
    path: str
