# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _start_result."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    result_of: str
    is_part: bool
