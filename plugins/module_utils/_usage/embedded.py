# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certificates and certificate requests wherever they stand in a file, however it was saved.

People save them with a byte-order mark, in UTF-16, below what ``openssl s_client`` prints, without their first line,
in YAML, in bundles and key stores. So neither a file's name nor its first bytes say what is in it: its bytes, and all
base64 in them, are searched for the structure that only certificates and requests have.

Invariant: what may be a certificate and cannot be read is reported as damaged; what an editor keeps of one, too, with
its lines in another order or with other bytes between them. Text about certificates, examples that a person has
shortened, and other formats that are whole, are not reported. The work is in proportion to the size of the file.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der

_LONG = rb"\x30(?:\x81.|\x82..|\x83...)"
_ANY = rb"\x30(?:[\x00-\x7f]|\x81.|\x82..|\x83...)"
#: SEQUENCE in SEQUENCE, then what a certificate, a request, or a certificate of version 1 begins with. The last is also
#: how a revocation list begins, whose version is 1.
_FIRST_FIELDS = rb"(?:\xa0\x03\x02\x01.\x02|\x02\x01\x00\x30|\x02[\x01-\x15].{1,21}?\x30.\x06)"
_START = re.compile(_LONG + rb"(?=" + _ANY + _FIRST_FIELDS + rb")", re.S)
_REVOCATION_LIST = re.compile(_LONG + _ANY + rb"\x02\x01\x01\x30", re.S)
_PKCS12 = re.compile(rb"\x30(?:\x80|\x81.|\x82..|\x83...)\x02\x01\x03\x30", re.S)
_SIGNED_DATA = re.compile(rb"\x30(?:\x80|\x81.|\x82..|\x83...)\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02", re.S)

#: The magic numbers of Java keystores (_keys/containers/keystore.py).
_JKS = b"\xfe\xed\xfe\xed"
_JCEKS = b"\xce\xce\xce\xce"

#: Base64 of a long SEQUENCE, of PEM, or of a Java key store. Line ends and marks of quotation may stand in it.
_ENCODED = re.compile(rb"(?<![A-Za-z0-9+/])(?:MI[A-P]|LS0tLS1CRUdJTi|/u3\+7Q)[A-Za-z0-9+/\s>|\"',#*]{40,}")
_BASE64 = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
_NO_BASE64 = bytes(set(range(256)) - set(_BASE64))
_ANNOUNCED = re.compile(rb"BEGIN (?!ATTRIBUTE )(?:[A-Z0-9]+ )?(?:(CERTIFICATE)|PKCS ?#?7|CMS)")
_BASE64_LINE = re.compile(rb"^[ \t>|\"',#*]*[A-Za-z0-9+/]{16,}[= \t>|\"',#*]*$", re.M)
_NEXT_MARKER = re.compile(rb"-----(?:BEGIN|END) |\Z")
#: Dots for what a person has left out: behind the text, or on a line before the last one of the block. (Dots on a line
#: also end a document in YAML.)
_DOTS = rb"[\[(<]?(?:\.\.\.|\xe2\x80\xa6)"
_LEFT_OUT = re.compile(rb"(?<=[A-Za-z0-9+/])" + _DOTS + rb"|" + _DOTS + rb"[^-]*-----END ")
#: PEM in base64 in PEM: nobody does more.
_DEEPEST = 3
#: In one file; one is enough to refuse a key.
_MOST_DAMAGED = 100

#: Bytes by which text is known from programs, images and the like.
_HEAD = 512
#: What an editor leaves before DER: byte-order marks, NULs, white space.
_BEFORE = b"\xef\xbb\xbf\xfe\xff\0 \t\r\n"
#: The header and application ID of a vault file (_vault/sqlite.py). SQLite splits long values across pages.
_SQLITE = b"SQLite format 3\0"
_VAULT = b"kov1"
_VAULT_AT = 68
_WAL = (b"\x37\x7f\x06\x82", b"\x37\x7f\x06\x83")
_CONTROLS = re.compile(rb"[\x01-\x06\x0e-\x19\x1c-\x1f]")


@dataclass(frozen=True)
class Damaged:
    """Something that may be a certificate and cannot be read; ``what`` is a sentence's end about it."""

    what: str


@dataclass(frozen=True)
class Locked:
    """A PKCS#12 file in which more than keys is encrypted, so that certificates may be in it (closed_pkcs12.py)."""

    content: bytes = field(repr=False)


Piece = Union[bytes, Damaged, Locked]


def may_hold(head: bytes) -> bool:
    """Whether a file that begins so may hold any: it is text in some encoding, DER, BER or a key store."""
    head = head[:_HEAD]
    start = head.lstrip(_BEFORE)
    if start[:1] == b"\x30" and start[1:2] >= b"\x80":
        return True
    return head[:4] in (_JKS, _JCEKS) or (bool(head) and _CONTROLS.search(head) is None)


def find(data: bytes) -> tuple[Piece, ...]:
    """The DER of every certificate and request in the bytes, each once, and what may be one."""
    # Programs have the first lines of PEM in them, and nothing of it is damaged.
    is_program = not may_hold(data)
    pieces: dict[Piece, None] = {}
    for piece in _find(data, 0):
        if not (is_program and isinstance(piece, Damaged)):
            pieces[piece] = None

    # Editors end lines with NUL in their swap files.
    if b"\0" in data:
        for piece in _in_base64(data.replace(b"\0", b"\n"), 0):
            pieces[piece] = None

    # The controller knows its vault's content. In any other database, a damaged certificate may be this key's.
    if _is_vault(data):
        return tuple(piece for piece in pieces if not isinstance(piece, Damaged))
    return tuple(pieces)


def _is_vault(data: bytes) -> bool:
    """Whether it is a vault file, or the write-ahead log of one: that has the vault's first page once it grows."""
    if data.startswith(_WAL):
        offset = max(data.find(_SQLITE), 0)
        header = data[offset : offset + _HEAD]
    else:
        header = data[:_HEAD].lstrip(_BEFORE)
    return header.startswith(_SQLITE) and header[_VAULT_AT:].startswith(_VAULT)


def _find(data: bytes, depth: int) -> Iterator[Piece]:
    yield from _in_bytes(data)

    # Text in UTF-16 or UTF-32 is the same text with NULs; JSON writes line ends as \n.
    text = data.replace(b"\0", b"").replace(b"\\r", b"").replace(b"\\n", b"\n").replace(b"\r", b"\n")
    markers = list(_ANNOUNCED.finditer(text))
    # Each block ends at the next BEGIN line. The first block is the text before any.
    boundaries = [marker.start() for marker in markers]
    boundaries.append(len(text))
    yield from _in_base64(text[: boundaries[0]], depth)

    for marker, end in zip(markers, boundaries[1:]):
        block = text[marker.start() : end]
        certificates = list(_in_base64(block, depth))
        yield from certificates
        if not certificates and _is_damaged(block, is_certificate=marker.group(1) is not None):
            yield Damaged("it contains an unreadable PEM certificate")


def _in_base64(text: bytes, depth: int) -> Iterator[Piece]:
    if depth >= _DEEPEST:
        return
    for run in _ENCODED.finditer(text):
        is_abbreviated = _LEFT_OUT.match(text, run.end()) is not None
        for piece in _find(_decode(run.group()), depth + 1):
            if not (is_abbreviated and isinstance(piece, Damaged)):
                yield piece


def _decode(text: bytes) -> bytes:
    digits = text.translate(None, _NO_BASE64)
    if len(digits) % 4 == 1:
        digits = digits[:-1]
    return base64.b64decode(digits + b"==")


def _is_damaged(block: bytes, is_certificate: bool) -> bool:
    """Whether a PEM block in which nothing was found is more than text about such blocks.

    Args:
        is_certificate: PKCS#7 and CMS may also hold encrypted messages, and then no certificate.
    """
    line_end = block.find(b"\n")
    if line_end < 0:
        return False
    start = line_end + 1
    end = _NEXT_MARKER.search(block, start)
    body = block[start : end.end() if end else None]
    if _LEFT_OUT.search(body) or not _BASE64_LINE.search(body):
        return False
    return is_certificate or not _ENCODED.search(body)


def _in_bytes(data: bytes) -> Iterator[Piece]:
    start = data.lstrip(_BEFORE)
    if _PKCS12.match(start):
        yield from _in_pkcs12(start)
        return
    if data[:4] == _JKS and _is_cut_off(data):
        yield Damaged("it is a truncated Java keystore")
    if _SIGNED_DATA.match(start) and not _is_whole(start):
        yield Damaged("it is a truncated or damaged PKCS#7 file")

    offset = 0
    damaged = 0
    while match := _START.search(data, offset):
        try:
            encoded = der.read_first(data, match.start()).whole
            certificate_parts.read(encoded, tolerant=True)
            yield encoded
            offset = match.start() + len(encoded)
        except FormatError:
            offset = match.end()
            damaged += 1
            if damaged > _MOST_DAMAGED:
                yield Damaged("it contains too many damaged certificates")
                return
            if _REVOCATION_LIST.match(data, match.start()) is None:
                yield Damaged("it contains a damaged certificate or CSR")


def _is_cut_off(data: bytes) -> bool:
    # Not at the top: few folders with keys have a Java key store.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import keystore

    return not keystore.read(data).whole


def _is_whole(data: bytes) -> bool:
    # Not at the top: few folders with keys have a PKCS#7 file.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import ber

    try:
        ber.to_der(data)
    except FormatError:
        return False
    return True


def _in_pkcs12(data: bytes) -> Iterator[Piece]:
    # Not at the top: few folders with keys have a PKCS#12 file.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pkcs12

    try:
        contents = pkcs12.read(data)
    except FormatError:
        yield Damaged("it is a damaged PKCS#12 file")
        return
    yield from contents.certificates
    if contents.closed_rows:
        yield Locked(data)
