# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shorten untrusted text without cutting its links. A CA may put a signed token into one, and needs all of it."""

from __future__ import annotations

import re

#: The most characters of links that a shortened text keeps. RFC 9110 section 4.1 recommends supporting this length.
MAX_LENGTH = 8_000
_LINK = re.compile(r"https?://\S+")
_OMISSION = "[...]"


def shorten(text: str, head: int, tail: int = 0) -> str:
    """Return the first ``head`` and last ``tail`` characters of a text, and its links whole. Omissions are marked."""
    tail_start = len(text) - tail
    if tail_start <= head:
        return text

    kept = [(0, head)]
    room = MAX_LENGTH
    for link in _LINK.finditer(text):
        if link.end() > head and link.start() < tail_start and len(link[0]) <= room:
            kept.append(link.span())
            room -= len(link[0])
    kept.append((tail_start, len(text)))

    shortened = ""
    position = 0
    for start, end in kept:
        if start > position:
            shortened += f" {_OMISSION} " if end > start else f" {_OMISSION}"
        shortened += text[max(start, position) : end]
        position = max(position, end)
    return shortened
