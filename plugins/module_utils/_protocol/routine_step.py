# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options that the steps of all routines have, such as _provision and _rotate."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The module's options. Each routine declares its ``inputs``."""

    inputs: dict[str, Any]
    resumes: bool
    policy: Any
    state_dir: str | None
