# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _end_batch."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module has no options."""
