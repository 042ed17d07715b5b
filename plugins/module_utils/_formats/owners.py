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
    meant = next((owner for owner in sorted(others) if owner != name and _read(owner) == _read(name)), None)
    if meant is None:
        return ""
    return (
        f". The names look the same but consist of different characters: write it as {json.dumps(meant)}, including "
        "the quotes"
    )


def _read(name: str) -> str:
    return unicodedata.normalize("NFC", name).casefold().strip()
