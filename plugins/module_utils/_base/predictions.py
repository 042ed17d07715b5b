# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tolerate missing prerequisites in check mode.

A directory or user that an earlier task of the play creates does not exist yet in check mode. Its absence is then
advice instead of an error.
"""

from __future__ import annotations

from . import messages
from .errors import KeyopsError
from .messages import Message

#: The ID of that advice.
MISSING_PREREQUISITE = "missing-prerequisite"

_state = {"is_check_mode": False}


def enter_check_mode() -> None:
    """Enter check mode: from now on, missing prerequisites cause advice instead of errors."""
    _state["is_check_mode"] = True


def raise_unless_check_mode(error: KeyopsError) -> None:
    """Raise the error about a missing prerequisite; in check mode, report it as advice instead."""
    if not _state["is_check_mode"]:
        raise error
    cause = f"{error.cause}. Check mode assumes that an earlier task takes care of this"
    messages.report(Message("missing-prerequisite", cause, error.remedy))
