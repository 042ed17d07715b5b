# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find age identities, in identity files and in other text such as an environment file."""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator
from dataclasses import replace

from ..._base.errors import AlgorithmError, AlgorithmUnavailable, KeyUnreadable
from ..._protocol.private_key_info import AGE, AGE_EMBEDDED
from ..keys.containers import age
from .found_keys import MAX_KEYS_PER_FILE, FoundKey

_IDENTITY = re.compile(rb"AGE-(?:SECRET-KEY-(?:PQ-)?|PLUGIN-[A-Z0-9.+_-]{1,40}-)1[0-9A-Z]{6,}")


def find(data: bytes) -> Iterator[FoundKey]:
    """Yield each distinct identity. One that is unsupported, or damaged in an identity file, has an error."""
    lines = _list_identity_lines(data)
    # In the order of the file, which remedies refer to. Lines too damaged to match come last.
    for count, text in enumerate(dict.fromkeys(_IDENTITY.findall(data) + lines)):
        if count >= MAX_KEYS_PER_FILE:
            yield FoundKey(AGE_EMBEDDED, None, error=KeyUnreadable("the file has too many age identities"))
            continue

        container = AGE if text in lines else AGE_EMBEDDED
        try:
            (line,) = age.read_lines(text)
        except AlgorithmUnavailable as error:
            yield FoundKey(container, False, error=error)
            continue
        if line.key:
            yield FoundKey(container, False, replace(line.key.facts, container=container))
        elif line.problem != age.INVALID:
            yield FoundKey(container, None, error=AlgorithmError(f"it is {line.problem}"))
        elif container == AGE:  # elsewhere, an invalid one is only an example
            yield FoundKey(container, None, error=KeyUnreadable(f"it is {line.problem}"))


def _list_identity_lines(data: bytes) -> list[bytes]:
    """Return the lines of an identity file other than comments; none if the file has any other text."""
    lines = []
    for line in data.removeprefix(codecs.BOM_UTF8).splitlines():
        text = line.strip()
        if text.startswith((b"AGE-SECRET-KEY-", b"AGE-PLUGIN-")):
            lines.append(text)
        elif text and not text.startswith(b"#"):
            return []
    return lines
