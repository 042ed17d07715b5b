# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain a mismatch between key owner names that appear identical; names are compared character by character."""

from __future__ import annotations

import json
import unicodedata
from collections.abc import Iterable


def suggest_similar_name(name: str, others: Iterable[str]) -> str:
    """Return a hint for an error message if another name differs from ``name`` only in case, padding or Unicode form.

    The hint shows how to write that name. Without such a name, the result is empty.
    """
    for other in sorted(others):
        if other != name and _normalize_name(other) == _normalize_name(name):
            return (
                f". The names look the same but consist of different characters: write it as {json.dumps(other)}, "
                "including the quotes"
            )
    return ""


def _normalize_name(name: str) -> str:
    """Return a name in Unicode NFC, case-folded and without surrounding whitespace."""
    return unicodedata.normalize("NFC", name).casefold().strip()
