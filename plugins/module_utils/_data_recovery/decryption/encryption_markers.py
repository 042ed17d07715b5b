# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find content that is still encrypted in an output of any format, by the markers that begin encrypted messages.

This is the last check of every output, and it is independent of the parsers for mails and mailboxes. It therefore
notices what they overlook: an unsupported format, an unexpected location, or a container. Markers are also found in
base64, at each of the three alignments that a byte can have there, and across line breaks.
"""

from __future__ import annotations

import base64
import codecs
import itertools
import os
from collections.abc import Iterable
from typing import Any, NamedTuple

from ..._base.errors import DataUnsupported

#: The CMS object identifiers of EnvelopedData and AuthEnvelopedData, each with the tag that follows it.
_ENVELOPED = bytes.fromhex("06092a864886f70d010703a0")
_AUTH_ENVELOPED = bytes.fromhex("060b2a864886f70d0109100117a0")
#: The start of the attachment message.rpmsg, in a mail that Microsoft's rights management protects.
RMS_MAGIC = bytes.fromhex("76e80460c411e386")
_OPENPGP = b"-----BEGIN PGP MESSAGE-----"
_LINE_ENDS = b"\r\n"
_CHUNK_SIZE = 4 << 20
#: The common prefix of the CMS object identifiers.
_PKCS_OID_PREFIX = bytes.fromhex("2a864886f70d01")


def _build_patterns(marker: bytes) -> tuple[bytes, ...]:
    """Return the byte strings to search for in order to find ``marker`` in content, either raw or base64-encoded.

    The content must have had its CR and LF bytes removed. There is one base64 string for each of the three alignments.
    It has only the digits that do not depend on the bytes around the marker.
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


_CMS_DESCRIPTION = "encrypted message (CMS)"
_RMS_DESCRIPTION = "message under rights management (RMS)"
_OPENPGP_DESCRIPTION = "OpenPGP message"
#: The remedy for each kind of encrypted message.
_REMEDIES = {
    _CMS_DESCRIPTION: "extract it by hand and give it as a separate source",
    _RMS_DESCRIPTION: "a Microsoft 365 administrator can export such messages decrypted (eDiscovery)",
    _OPENPGP_DESCRIPTION: "decrypt it with gpg --decrypt, which needs the owner's OpenPGP key",
}

_CMS_STEMS = _build_patterns(_PKCS_OID_PREFIX)
_CMS_PATTERNS = _build_patterns(_ENVELOPED) + _build_patterns(_AUTH_ENVELOPED)
#: This marker begins a file, so it has only one alignment in base64.
_RMS_PATTERNS = (RMS_MAGIC, base64.b64encode(RMS_MAGIC)[: len(RMS_MAGIC) * 8 // 6])
_OPENPGP_PATTERNS = _build_patterns(_OPENPGP)
_MARKERS = (
    _Marker(_CMS_STEMS, _CMS_PATTERNS, _CMS_DESCRIPTION),
    _Marker(_RMS_PATTERNS, _RMS_PATTERNS, _RMS_DESCRIPTION),
    _Marker(_OPENPGP_PATTERNS, _OPENPGP_PATTERNS, _OPENPGP_DESCRIPTION),
)
_STEMS = tuple(itertools.chain.from_iterable(marker.stems for marker in _MARKERS))
_PATTERNS = tuple(itertools.chain.from_iterable(marker.patterns for marker in _MARKERS))
_MAX_PATTERN_LENGTH = max(len(pattern) for pattern in _PATTERNS)


def count_encrypted(content: Any) -> dict[str, int]:
    """Count the encrypted messages in bytes-like content by their magic bytes, and return the counts by format.

    The formats are CMS, OpenPGP and Microsoft Rights Management.
    """
    # Line breaks are removed, because a marker may span two lines of base64.
    return _count_markers(bytes(content).translate(None, _LINE_ENDS))


def _count_markers(text: bytes) -> dict[str, int]:
    """Count the encrypted messages (CMS, OpenPGP, Microsoft Rights Management) in ``text``, by format.

    ``text`` must have no line breaks. A quick search for the common parts of the formats' magic bytes comes first, so
    that most content needs no full count.
    """
    for stem in _STEMS:
        if stem in text:
            return _count_patterns(text)
    return {}


def _count_patterns(text: bytes) -> dict[str, int]:
    """Count the magic bytes of encrypted messages (CMS, OpenPGP, Microsoft Rights Management) in ``text``, by format.

    Formats that do not occur are omitted.
    """
    counts = {}
    for marker in _MARKERS:
        count = sum(text.count(pattern) for pattern in marker.patterns)
        if count:
            counts[marker.description] = count
    return counts


def count_in_chunks(chunks: Iterable[bytes]) -> int:
    """Count the encrypted messages (CMS, OpenPGP, Microsoft Rights Management) in a byte stream.

    They are recognized by their magic bytes, even if these span two chunks.
    """
    total = 0
    overlap = b""
    for chunk in chunks:
        text = overlap + chunk.translate(None, _LINE_ENDS)
        already_counted = sum(_count_markers(overlap).values())
        total += sum(_count_markers(text).values()) - already_counted
        overlap = text[-_MAX_PATTERN_LENGTH:]
    return total


def count_in_file(descriptor: int, start: int, size: int) -> int:
    """Count the encrypted messages in a byte range of an open file, using constant memory."""
    end = start + size
    chunks = (os.pread(descriptor, min(_CHUNK_SIZE, end - offset), offset) for offset in range(start, end, _CHUNK_SIZE))
    return count_in_chunks(chunks)


def find_remaining_ciphertext(output: Any) -> DataUnsupported | None:
    """Return the error to report if a supposedly decrypted output still contains encrypted messages, or else None."""
    content = output
    is_utf16 = bytes(output[:2]) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
    if is_utf16:
        content = bytes(output).translate(None, b"\0")
    counts = count_encrypted(content)
    if not counts:
        return None

    found = ", ".join(f"{count} x {name}" for name, count in counts.items())
    steps = "; ".join(_REMEDIES[name] for name in counts)
    return DataUnsupported(f"part of it is still encrypted, in an unsupported format or location ({found}): {steps}")
