# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What an earlier task of the same play makes, such as a folder or a user: in check mode it is not there yet.

Outside of check mode that is an error. A check run takes it for granted, and warns.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError

_state: dict[str, dict[str, None] | None] = {"warnings": None}


def begin() -> None:
    """From now on, this process only predicts."""
    _state["warnings"] = {}


def presume(error: KeyopsError) -> None:
    """Raise the error, unless this process only predicts."""
    warnings = _state["warnings"]
    if warnings is None:
        raise error
    warnings[f"{error}. Check mode assumes that an earlier task takes care of this"] = None


def make_warnings() -> list[str]:
    """Each thing that was presumed, once."""
    return list(_state["warnings"] or ())
