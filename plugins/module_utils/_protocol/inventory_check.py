# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of inventory_check."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    strict: bool
    _for_audit: bool
    only_if_strict: bool
