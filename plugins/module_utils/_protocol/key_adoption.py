# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of key_adoption, which runs on the controller only."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The module's options."""

    #: A host's result of private_key_info, not yet validated.
    found: dict[str, Any]
    adopt_dir: str
