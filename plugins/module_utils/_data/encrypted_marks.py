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
import os
from collections.abc import Iterable
from typing import Any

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


def _write_forms(mark: bytes) -> list[bytes]:
    """A mark as it stands in a content without line ends, which are bytes like others there; and in base64.

    Of base64 these are the digits that it has whatever stands around it, for each place that it can begin at.
    """
    rows = [mark.translate(None, _LINE_ENDS)]
    for shift in range(3):
        digits = base64.b64encode(bytes(shift) + mark)
        rows.append(digits[(shift * 8 + 5) // 6 : (shift + len(mark)) * 8 // 6])
    return rows


#: What each mark says, with what to do about it.
_CMS, _RIGHTS, _PGP = "encrypted message (CMS)", "message under rights management (RMS)", "OpenPGP message"
_NEXT_STEPS = {
    _CMS: "extract it by hand and give it as a separate source",
    _RIGHTS: "a Microsoft 365 administrator can export such messages decrypted (eDiscovery)",
    _PGP: "decrypt it with gpg --decrypt, which needs the owner's OpenPGP key",
}
#: What the forms of a mark have in common, which is looked for first; the forms; what they say.
_MARKS: tuple[tuple[tuple[bytes, ...], tuple[bytes, ...], str], ...] = (
    (
        tuple(_write_forms(_PKCS)),
        tuple(form for mark in (_ENVELOPED, _AUTH_ENVELOPED) for form in _write_forms(mark)),
        _CMS,
    ),
    # This begins a file.
    (
        *((RIGHTS_MANAGED, base64.b64encode(RIGHTS_MANAGED)[: len(RIGHTS_MANAGED) * 8 // 6]),) * 2,
        _RIGHTS,
    ),
    (*(tuple(_write_forms(_OPENPGP)),) * 2, _PGP),
)


_STEMS = tuple(stem for row in _MARKS for stem in row[0])
_LONGEST = max(len(form) for row in _MARKS for form in row[1])


def count_encrypted(content: Any) -> dict[str, int]:
    """What is still encrypted in a content: how many of each kind."""
    # Without line ends: a mark may lie across two lines of base64.
    return _count(bytes(content).translate(None, _LINE_ENDS))


def _count(text: bytes) -> dict[str, int]:
    for stem in _STEMS:
        if stem in text:
            counts = {name: sum(map(text.count, forms)) for dummy, forms, name in _MARKS}
            return {name: count for name, count in counts.items() if count}
    return {}


def count_in_pieces(pieces: Iterable[bytes]) -> int:
    """How many encrypted messages a content has that comes in pieces."""
    total = 0
    kept = b""
    for piece in pieces:
        text = kept + piece.translate(None, _LINE_ENDS)
        total += sum(_count(text).values()) - sum(_count(kept).values())
        kept = text[-_LONGEST:]
    return total


def count_in_file(file: int, start: int, size: int) -> int:
    """How many encrypted messages so many bytes of an open file have; memory does not grow with them."""
    places = range(start, start + size, _PIECE)
    return count_in_pieces(os.pread(file, min(_PIECE, start + size - place), place) for place in places)


def find_leftovers(output: Any) -> DataUnsupported | None:
    """What is to be reported of an output that was thought to be whole; None when nothing in it is encrypted."""
    is_utf16 = bytes(output[:2]) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
    counts = count_encrypted(bytes(output).translate(None, b"\0") if is_utf16 else output)
    if not counts:
        return None
    what = ", ".join(f"{count} x {name}" for name, count in counts.items())
    steps = "; ".join(_NEXT_STEPS[name] for name in counts)
    return DataUnsupported(f"part of it is still encrypted, in an unsupported format or location ({what}): {steps}")
