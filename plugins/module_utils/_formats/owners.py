# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Names of key owners are compared character by character; this explains two that read the same and are not."""

from __future__ import annotations

import json
import unicodedata
from collections.abc import Iterable


def suggest_alike(name: str, others: Iterable[str]) -> str:
    """The end of a message that refuses ``name``: how to write the one that was probably meant, or nothing."""
    for other in sorted(others):
        if other != name and _read(other) == _read(name):
            return (
                f". The names look the same but consist of different characters: write it as {json.dumps(other)}, "
                "including the quotes"
            )
    return ""


def _read(name: str) -> str:
    return unicodedata.normalize("NFC", name).casefold().strip()
