# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Faults of the product that histories reach, and that are not fixed yet. Each is counted instead of reported.

Delete an entry together with its fault. README.md lists the situations that histories do not enter.
"""

from __future__ import annotations

import re

#: By description, what the message of a failed run contains.
_MESSAGES: dict[str, re.Pattern] = {}


def find(message: str) -> str | None:
    """Return the description of the known fault that a failure's message shows, or None."""
    for description, pattern in _MESSAGES.items():
        if pattern.search(message):
            return description
    return None
