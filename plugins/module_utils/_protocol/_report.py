# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _report."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    msg: str | list[str]
