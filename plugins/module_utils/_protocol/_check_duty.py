# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _check_duty."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    duty: str
