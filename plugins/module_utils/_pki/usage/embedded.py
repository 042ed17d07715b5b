# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find certificates and CSRs anywhere in a file, however it was saved.

People save them with a byte-order mark, in UTF-16, in the output of ``openssl s_client``, without their first line,
in YAML, in bundles and in keystores. Neither a file's name nor its first bytes show its content, so its bytes and all
base64 in them are searched for the structure of certificates and CSRs.

Invariant: unreadable data that may be a certificate is reported as damaged. That includes an editor's swap file, where
lines are reordered or have other bytes between them. Text about certificates, abbreviated examples and intact files
of other formats are not reported. The work is linear in the size of the file.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Union

from ..._base.errors import FormatError
from ..keys import certificate_parts, der

_LONG_SEQUENCE = rb"\x30(?:\x81.|\x82..|\x83...)"
_ANY_SEQUENCE = rb"\x30(?:[\x00-\x7f]|\x81.|\x82..|\x83...)"
#: The first fields, inside two SEQUENCEs, of a certificate, a CSR, or a version 1 certificate. The last alternative
#: also matches a CRL, whose version field is 1.
_FIRST_FIELDS = rb"(?:\xa0\x03\x02\x01.\x02|\x02\x01\x00\x30|\x02[\x01-\x15].{1,21}?\x30.\x06)"
_CERTIFICATE_START = re.compile(_LONG_SEQUENCE + rb"(?=" + _ANY_SEQUENCE + _FIRST_FIELDS + rb")", re.S)
_REVOCATION_LIST = re.compile(_LONG_SEQUENCE + _ANY_SEQUENCE + rb"\x02\x01\x01\x30", re.S)
_PKCS12 = re.compile(rb"\x30(?:\x80|\x81.|\x82..|\x83...)\x02\x01\x03\x30", re.S)
_SIGNED_DATA = re.compile(rb"\x30(?:\x80|\x81.|\x82..|\x83...)\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02", re.S)

#: The magic numbers of Java keystores (_pki/keys/containers/keystore.py).
_JKS = b"\xfe\xed\xfe\xed"
_JCEKS = b"\xce\xce\xce\xce"

#: Base64 of a long SEQUENCE, of PEM, or of a Java keystore. It may contain line breaks and quoting characters.
_BASE64_RUN = re.compile(rb"(?<![A-Za-z0-9+/])(?:MI[A-P]|LS0tLS1CRUdJTi|/u3\+7Q)[A-Za-z0-9+/\s>|\"',#*]{40,}")
_BASE64 = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
_NON_BASE64 = bytes(set(range(256)) - set(_BASE64))
_BEGIN_MARKER = re.compile(rb"BEGIN (?!ATTRIBUTE )(?:[A-Z0-9]+ )?(?:(CERTIFICATE)|PKCS ?#?7|CMS)")
_BASE64_LINE = re.compile(rb"^[ \t>|\"',#*]*[A-Za-z0-9+/]{16,}[= \t>|\"',#*]*$", re.M)
_NEXT_MARKER = re.compile(rb"-----(?:BEGIN|END) |\Z")
#: An ellipsis in an abbreviated example: directly after the base64, or before the block's END line. (A line of dots
#: also ends a YAML document.)
_ELLIPSIS = rb"[\[(<]?(?:\.\.\.|\xe2\x80\xa6)"
_ABBREVIATION = re.compile(rb"(?<=[A-Za-z0-9+/])" + _ELLIPSIS + rb"|" + _ELLIPSIS + rb"[^-]*-----END ")
#: PEM in base64 in PEM is the deepest nesting in practice.
_MAX_DEPTH = 3
#: Per file; one is enough to refuse a key.
_MAX_DAMAGED = 100

#: The number of bytes examined to distinguish text from binary files.
_HEAD_SIZE = 512
#: Bytes that an editor may put before DER: byte-order marks, NULs, white space.
_LEADING_BYTES = b"\xef\xbb\xbf\xfe\xff\0 \t\r\n"
#: The header and application ID of a vault file (_state/vault/sqlite.py). SQLite splits long values across pages.
_SQLITE = b"SQLite format 3\0"
_VAULT_ID = b"kov1"
_VAULT_ID_OFFSET = 68
_WAL = (b"\x37\x7f\x06\x82", b"\x37\x7f\x06\x83")
_CONTROL_CHARACTERS = re.compile(rb"[\x01-\x06\x0e-\x19\x1c-\x1f]")


@dataclass(frozen=True)
class Damaged:
    """Unreadable data that may be a certificate; ``description`` describes it for a message."""

    description: str


@dataclass(frozen=True)
class EncryptedPkcs12:
    """A PKCS#12 file with encrypted parts other than keys, which may be certificates (encrypted_pkcs12.py)."""

    content: bytes = field(repr=False)


Piece = Union[bytes, Damaged, EncryptedPkcs12]


def may_contain_certificates(head: bytes) -> bool:
    """Return whether a file with these first bytes is text in any encoding, DER, BER or a keystore."""
    head = head[:_HEAD_SIZE]
    start = head.lstrip(_LEADING_BYTES)
    if start[:1] == b"\x30" and start[1:2] >= b"\x80":
        return True
    return head[:4] in (_JKS, _JCEKS) or (bool(head) and _CONTROL_CHARACTERS.search(head) is None)


def find(data: bytes) -> tuple[Piece, ...]:
    """Return each distinct DER certificate and CSR in the data, and each damaged or encrypted part that may be one."""
    # Programs contain PEM header lines, which are not damaged certificates.
    is_program = not may_contain_certificates(data)
    pieces: dict[Piece, None] = {}
    for piece in _search(data, 0):
        if not (is_program and isinstance(piece, Damaged)):
            pieces[piece] = None

    # Editors end lines with NUL in their swap files.
    if b"\0" in data:
        for piece in _search_base64(data.replace(b"\0", b"\n"), 0):
            pieces[piece] = None

    # The controller knows its vault's content. In any other database, a damaged certificate may be this key's.
    if _is_vault(data):
        return tuple(piece for piece in pieces if not isinstance(piece, Damaged))
    return tuple(pieces)


def _is_vault(data: bytes) -> bool:
    """Return whether the data is this collection's SQLite key archive, or a write-ahead log with its first page."""
    if data.startswith(_WAL):
        offset = max(data.find(_SQLITE), 0)
        header = data[offset : offset + _HEAD_SIZE]
    else:
        header = data[:_HEAD_SIZE].lstrip(_LEADING_BYTES)
    return header.startswith(_SQLITE) and header[_VAULT_ID_OFFSET:].startswith(_VAULT_ID)


def _search(data: bytes, depth: int) -> Iterator[Piece]:
    """Search the data for certificates as binary and as text. ``depth`` counts the base64 layers already decoded."""
    yield from _search_binary(data)

    # Text in UTF-16 or UTF-32 is the same text with NULs; JSON writes line breaks as \n.
    text = data.replace(b"\0", b"").replace(b"\\r", b"").replace(b"\\n", b"\n").replace(b"\r", b"\n")
    markers = list(_BEGIN_MARKER.finditer(text))
    # Each block ends at the next BEGIN line. The first block is the text before any.
    boundaries = [marker.start() for marker in markers]
    boundaries.append(len(text))
    yield from _search_base64(text[: boundaries[0]], depth)

    for marker, end in zip(markers, boundaries[1:]):
        block = text[marker.start() : end]
        certificates = list(_search_base64(block, depth))
        yield from certificates
        if not certificates and _is_damaged(block, is_certificate=marker.group(1) is not None):
            yield Damaged("it contains an unreadable PEM certificate")


def _search_base64(text: bytes, depth: int) -> Iterator[Piece]:
    """Search each run of base64 in the text for certificates. ``depth`` counts the base64 layers already decoded."""
    if depth >= _MAX_DEPTH:
        return
    for run in _BASE64_RUN.finditer(text):
        is_abbreviated = _ABBREVIATION.match(text, run.end()) is not None
        for piece in _search(_decode_base64(run.group()), depth + 1):
            if not (is_abbreviated and isinstance(piece, Damaged)):
                yield piece


def _decode_base64(text: bytes) -> bytes:
    """Decode base64 that may be truncated or contain other characters."""
    digits = text.translate(None, _NON_BASE64)
    if len(digits) % 4 == 1:
        digits = digits[:-1]
    return base64.b64decode(digits + b"==")


def _is_damaged(block: bytes, is_certificate: bool) -> bool:
    """Return whether a PEM block without a readable certificate is damaged, rather than an example or prose.

    Args:
        is_certificate: False for PKCS#7 and CMS, which may hold an encrypted message instead.
    """
    line_end = block.find(b"\n")
    if line_end < 0:
        return False
    start = line_end + 1
    end = _NEXT_MARKER.search(block, start)
    body = block[start : end.end() if end else None]
    if _ABBREVIATION.search(body) or not _BASE64_LINE.search(body):
        return False
    return is_certificate or not _BASE64_RUN.search(body)


def _search_binary(data: bytes) -> Iterator[Piece]:
    """Search binary data for DER certificates and CSRs, and report damaged ones and damaged containers."""
    start = data.lstrip(_LEADING_BYTES)
    if _PKCS12.match(start):
        yield from _search_pkcs12(start)
        return
    if data[:4] == _JKS and _is_truncated_keystore(data):
        yield Damaged("it is a truncated Java keystore")
    if _SIGNED_DATA.match(start) and not _is_valid_ber(start):
        yield Damaged("it is a truncated or damaged PKCS#7 file")

    offset = 0
    damaged = 0
    while match := _CERTIFICATE_START.search(data, offset):
        try:
            encoded = der.read_first(data, match.start()).whole
            certificate_parts.read(encoded, tolerant=True)
            yield encoded
            offset = match.start() + len(encoded)
        except FormatError:
            offset = match.end()
            damaged += 1
            if damaged > _MAX_DAMAGED:
                yield Damaged("it contains too many damaged certificates")
                return
            if _REVOCATION_LIST.match(data, match.start()) is None:
                yield Damaged("it contains a damaged certificate or CSR")


def _is_truncated_keystore(data: bytes) -> bool:
    # Imported lazily: few key directories have a Java keystore.
    from ..keys.containers import keystore

    return not keystore.read(data).is_complete


def _is_valid_ber(data: bytes) -> bool:
    # Imported lazily: few key directories have a PKCS#7 file.
    from ..keys import ber

    try:
        ber.to_der(data)
    except FormatError:
        return False
    return True


def _search_pkcs12(data: bytes) -> Iterator[Piece]:
    """Yield the DER certificates in a PKCS#12 file, and a marker if it is damaged or has encrypted parts."""
    # Imported lazily: few key directories have a PKCS#12 file.
    from ..keys.containers import pkcs12

    try:
        contents = pkcs12.read(data)
    except FormatError:
        yield Damaged("it is a damaged PKCS#12 file")
        return
    yield from contents.certificates
    if contents.undecrypted_sizes:
        yield EncryptedPkcs12(data)
