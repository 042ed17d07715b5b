# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is still encrypted in an output, whatever its format is: found by the marks with which encrypted messages begin.

This is the last look at everything that comes out, and knows nothing of what reads mails and mailboxes. So what that
overlooks is noticed here: in a form that is not read, in a place where nobody looks, or in a container. Base64 is seen
through at each of the three places that a byte can have in it, and across line ends.
"""

from __future__ import annotations

import base64
import codecs
import itertools
import os
from collections.abc import Iterable
from typing import Any, NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataUnsupported

#: An object identifier of CMS that says "encrypted to recipients", with the beginning of what follows it.
_ENVELOPED = bytes.fromhex("06092a864886f70d010703a0")
_AUTH_ENVELOPED = bytes.fromhex("060b2a864886f70d0109100117a0")
#: A mail that Microsoft's rights management protects, in its file message.rpmsg.
RIGHTS_MANAGED = bytes.fromhex("76e80460c411e386")
_OPENPGP = b"-----BEGIN PGP MESSAGE-----"
_LINE_ENDS = b"\r\n"
_PIECE = 4 << 20
#: What all object identifiers of CMS begin with.
_PKCS = bytes.fromhex("2a864886f70d01")


def _write_forms(marker: bytes) -> tuple[bytes, ...]:
    """A mark as it stands in a content without line ends, which are bytes like others there; and in base64.

    Of base64 these are the digits that it has whatever stands around it, for each place that it can begin at.
    """
    patterns = [marker.translate(None, _LINE_ENDS)]
    for shift in range(3):
        digits = base64.b64encode(bytes(shift) + marker)
        start = (shift * 8 + 5) // 6
        end = (shift + len(marker)) * 8 // 6
        patterns.append(digits[start:end])
    return tuple(patterns)


class _Marker(NamedTuple):
    """The byte patterns that identify one kind of encrypted message.

    Attributes:
        stems: Parts that the patterns have in common, for a quick first search.
        patterns: The patterns whose occurrences are counted.
        description: The kind of message, as it is named in errors.
    """

    stems: tuple[bytes, ...]
    patterns: tuple[bytes, ...]
    description: str


_CMS = "encrypted message (CMS)"
_RIGHTS = "message under rights management (RMS)"
_PGP = "OpenPGP message"
#: The remedy for each kind of encrypted message.
_NEXT_STEPS = {
    _CMS: "extract it by hand and give it as a separate source",
    _RIGHTS: "a Microsoft 365 administrator can export such messages decrypted (eDiscovery)",
    _PGP: "decrypt it with gpg --decrypt, which needs the owner's OpenPGP key",
}

_CMS_STEMS = _write_forms(_PKCS)
_CMS_PATTERNS = _write_forms(_ENVELOPED) + _write_forms(_AUTH_ENVELOPED)
#: This marker begins a file, so it has only one alignment in base64.
_RMS_PATTERNS = (RIGHTS_MANAGED, base64.b64encode(RIGHTS_MANAGED)[: len(RIGHTS_MANAGED) * 8 // 6])
_OPENPGP_PATTERNS = _write_forms(_OPENPGP)
_MARKS = (
    _Marker(_CMS_STEMS, _CMS_PATTERNS, _CMS),
    _Marker(_RMS_PATTERNS, _RMS_PATTERNS, _RIGHTS),
    _Marker(_OPENPGP_PATTERNS, _OPENPGP_PATTERNS, _PGP),
)
_STEMS = tuple(itertools.chain.from_iterable(marker.stems for marker in _MARKS))
_PATTERNS = tuple(itertools.chain.from_iterable(marker.patterns for marker in _MARKS))
_LONGEST = max(len(pattern) for pattern in _PATTERNS)


def count_encrypted(content: Any) -> dict[str, int]:
    """What is still encrypted in a content: how many of each kind."""
    # Without line ends: a mark may lie across two lines of base64.
    return _count(bytes(content).translate(None, _LINE_ENDS))


def _count(text: bytes) -> dict[str, int]:
    for stem in _STEMS:
        if stem in text:
            return _count_patterns(text)
    return {}


def _count_patterns(text: bytes) -> dict[str, int]:
    """Count the byte patterns of each kind of encrypted message, and omit the kinds that do not occur."""
    counts = {}
    for marker in _MARKS:
        count = sum(text.count(pattern) for pattern in marker.patterns)
        if count:
            counts[marker.description] = count
    return counts


def count_in_pieces(chunks: Iterable[bytes]) -> int:
    """How many encrypted messages a content has that comes in pieces."""
    total = 0
    overlap = b""
    for chunk in chunks:
        text = overlap + chunk.translate(None, _LINE_ENDS)
        already_counted = sum(_count(overlap).values())
        total += sum(_count(text).values()) - already_counted
        overlap = text[-_LONGEST:]
    return total


def count_in_file(descriptor: int, start: int, size: int) -> int:
    """How many encrypted messages so many bytes of an open file have; memory does not grow with them."""
    end = start + size
    chunks = (os.pread(descriptor, min(_PIECE, end - offset), offset) for offset in range(start, end, _PIECE))
    return count_in_pieces(chunks)


def find_leftovers(output: Any) -> DataUnsupported | None:
    """What is to be reported of an output that was thought to be whole; None when nothing in it is encrypted."""
    content = output
    is_utf16 = bytes(output[:2]) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
    if is_utf16:
        content = bytes(output).translate(None, b"\0")
    counts = count_encrypted(content)
    if not counts:
        return None

    found = ", ".join(f"{count} x {name}" for name, count in counts.items())
    steps = "; ".join(_NEXT_STEPS[name] for name in counts)
    return DataUnsupported(f"part of it is still encrypted, in an unsupported format or location ({found}): {steps}")
