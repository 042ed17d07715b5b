# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies in a form that a program can follow (docs/reference/errors.md).

Messages are nested and joined on their way to the user, so a remedy does not travel with its error. The code that words
it calls ``offer``, and the task returns the remedies whose text has reached its result. Each task and each call on a
host has its own process, and therefore its own offers.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from . import playbook_names

#: ``text``, ``action``, and the action's details.
Remedy = dict[str, str]

#: By text, the distinct remedies that this process has offered.
_offers: dict[str, dict[str, Remedy]] = {}


def offer(text: str, action: str, **details: str) -> str:
    """Note what a part of a message asks the user to do, and return that text for use in the message.

    A result that shows a text returns every offer of it, so a message that may be discarded must name its subject in
    ``text``. Otherwise keep paths and IDs out of it, because a result is searched once for each text.
    """
    remedy = {"text": text, "action": action, **details}
    if playbook_names.is_apply() and details.get("playbook") in playbook_names.NAMES:
        remedy["action"] = "repeat"  # the play does the work of that playbook
        del remedy["playbook"]
    _offers.setdefault(text, {})[json.dumps(remedy)] = remedy
    return text


def attach(result: Mapping[str, object]) -> dict[str, object]:
    """Return a result with ``remedies`` added if it contains the text of any, in the order of their texts."""
    remedies = list(result.get("remedies") or ())  # type: ignore[call-overload]
    found = find([value for name, value in result.items() if name not in ("invocation", "remedies")])
    remedies = found + [remedy for remedy in remedies if remedy not in found]
    return {**result, "remedies": remedies} if remedies else dict(result)


def find(values: object) -> list[Remedy]:
    """Return the remedies whose text occurs in these JSON values, in that order."""
    if not _offers:
        return []

    shown = json.dumps(values, default=str)
    positions = {text: shown.find(json.dumps(text)[1:-1]) for text in _offers}
    remedies: list[Remedy] = []
    for text in sorted(positions, key=positions.__getitem__):
        if positions[text] >= 0:
            remedies += _offers[text].values()
    return remedies
