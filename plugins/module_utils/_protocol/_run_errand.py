# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _run_errand."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The module's options."""

    routine: str
    number: int
    issuer: dict[str, Any] | None
    policy: Any
