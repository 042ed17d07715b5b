# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tolerate missing prerequisites in check mode.

A directory or user that an earlier task of the play creates does not exist yet in check mode. Its absence is then a
warning instead of an error.
"""

from __future__ import annotations

from .errors import KeyopsError

#: The warnings as an ordered set, or None outside check mode.
_state: dict[str, dict[str, None] | None] = {"warnings": None}


def enter_check_mode() -> None:
    """Enter check mode: from now on, missing prerequisites cause warnings instead of errors."""
    _state["warnings"] = {}


def raise_unless_check_mode(error: KeyopsError) -> None:
    """Raise the error about a missing prerequisite; in check mode, record a warning instead."""
    warnings = _state["warnings"]
    if warnings is None:
        raise error
    warnings[f"{error}. Check mode assumes that an earlier task takes care of this"] = None


def list_warnings() -> list[str]:
    """Return one warning for each missing prerequisite that check mode has tolerated."""
    return list(_state["warnings"] or ())
