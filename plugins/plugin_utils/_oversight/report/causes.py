# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Group problems by cause, so that a frequent one cannot crowd a rare one out of a list that has to be cut."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest

#: IDs and timestamps.
_VARYING = re.compile(r"\b[0-9a-f]{8,}\b|\d{4}-\d\d-\d\d(?:[T ][\d:]{5,8}Z?)?")


@dataclass(frozen=True)
class Cause:
    """What like problems have in common.

    Attributes:
        kind: A coarse category, such as the error class.
        pattern: The message, without what identifies the host and the key.
    """

    kind: str
    pattern: str = ""


def identify(kind: str, message: str, host: str, key: str = "") -> Cause:
    """Return the cause of a problem of this host and key."""
    for name in filter(None, (key, host)):
        if name in message:
            message = re.sub(rf"(?<![^\W_]){re.escape(name)}(?![^\W_])", "*", message)
    return Cause(kind, _VARYING.sub("*", message))


def group[ItemT](causes: Mapping[ItemT, Cause]) -> list[list[ItemT]]:
    """Return the items of each cause. The kinds take turns, because the messages of one kind may all differ."""
    by_kind: dict[str, dict[str, list[ItemT]]] = {}
    for item, cause in causes.items():
        by_pattern = by_kind.setdefault(cause.kind, {})
        by_pattern.setdefault(cause.pattern, []).append(item)
    return interleave(list(by_pattern.values()) for by_pattern in by_kind.values())


def interleave[ItemT](groups: Iterable[Sequence[ItemT]]) -> list[ItemT]:
    """Return the first item of each group, then the second of each, and so on."""
    items: list[ItemT] = []
    for one_of_each in zip_longest(*groups):
        items += [item for item in one_of_each if item is not None]
    return items
