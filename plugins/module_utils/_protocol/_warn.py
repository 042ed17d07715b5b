# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _warn."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The module's options."""

    id: str
    details: dict[str, Any]
