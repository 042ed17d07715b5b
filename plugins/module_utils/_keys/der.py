# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""DER (X.690), as far as private keys and certificates need it: read strictly, write exactly.

One-byte tags and definite, minimal lengths only; trailing bytes are refused; so one value has one encoding. It exists
because asn1crypto reads BER lazily, so that two encodings of one message both pass, and takes longer to import than
twenty keys take to read (docs/adr/0003-own-strict-der.md).
"""

from __future__ import annotations

import functools
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError

INTEGER = 0x02
BIT_STRING = 0x03
OCTET_STRING = 0x04
NULL = 0x05
OID = 0x06
SEQUENCE = 0x30
SET = 0x31

#: Files of other people come here too. These keep the work for a file in proportion to its size.
_MOST_CHILDREN = 20_000
_LONGEST_OID = 64


class Element(NamedTuple):
    """One element: its tag byte, the bytes of its content, and ``whole``: its complete encoding."""

    tag: int
    body: bytes
    whole: bytes

    def children(self) -> list[Element]:
        """The elements in the content.

        Raises:
            FormatError: the content is not a row of DER elements.
        """
        elements = []
        offset = 0
        while offset < len(self.body):
            element = _read_at(self.body, offset)
            elements.append(element)
            offset += len(element.whole)
            if len(elements) > _MOST_CHILDREN:
                raise FormatError("DER: too many elements")
        return elements

    def expect(self, tag: int) -> Element:
        """This element, when it has the tag.

        Raises:
            FormatError: it has another.
        """
        if self.tag != tag:
            raise FormatError("DER: an element has an unexpected type")
        return self

    def integer(self) -> int:
        """The value of a non-negative INTEGER.

        Raises:
            FormatError: it is none.
        """
        body = self.expect(INTEGER).body
        if not body or body[0] & 0x80 or (len(body) > 1 and body[0] == 0 and not body[1] & 0x80):
            raise FormatError("DER: not a non-negative integer in its shortest form")
        return int.from_bytes(body, "big")

    def bits(self) -> bytes:
        """The bytes of a BIT STRING without unused bits.

        Raises:
            FormatError: it is none.
        """
        body = self.expect(BIT_STRING).body
        if body[:1] != b"\x00":
            raise FormatError("DER: a bit string does not hold whole bytes")
        return body[1:]


def read(data: bytes) -> Element:
    """The one element that ``data`` is.

    Raises:
        FormatError: it is not exactly one DER element.
    """
    element = _read_at(data, 0)
    if len(element.whole) != len(data):
        raise FormatError("DER: trailing bytes")
    return element


def read_first(data: bytes, offset: int = 0) -> Element:
    """The element with which ``data`` begins, or that begins at a place; what follows it is the caller's to look at.

    Raises:
        FormatError: none begins there.
    """
    return _read_at(data, offset)


def read_sequence(data: bytes) -> list[Element]:
    """The children of the one SEQUENCE that ``data`` is.

    Raises:
        FormatError: it is not exactly one.
    """
    return read(data).expect(SEQUENCE).children()


def write(tag: int, *parts: bytes) -> bytes:
    """The encoding of one element."""
    body = b"".join(parts)
    size = len(body)
    if size < 0x80:
        return bytes((tag, size)) + body
    length = size.to_bytes((size.bit_length() + 7) // 8, "big")
    return bytes((tag, 0x80 | len(length))) + length + body


def write_integer(value: int) -> bytes:
    """The encoding of a non-negative INTEGER."""
    return write(INTEGER, value.to_bytes(value.bit_length() // 8 + 1, "big"))


def write_bits(data: bytes) -> bytes:
    """The encoding of a BIT STRING of whole bytes."""
    return write(BIT_STRING, b"\x00", data)


@functools.lru_cache(maxsize=128)
def oid(dotted: str) -> bytes:
    """The encoding of an OBJECT IDENTIFIER."""
    first, second, *rest = (int(part) for part in dotted.split("."))
    body = bytearray()
    for number in (first * 40 + second, *rest):
        groups = [number & 0x7F]
        while number > 0x7F:
            number >>= 7
            groups.append(number & 0x7F | 0x80)
        body += bytes(reversed(groups))
    return write(OID, bytes(body))


def read_dotted(element: Element) -> str:
    """The dotted form of an OBJECT IDENTIFIER.

    Raises:
        FormatError: it is none.
    """
    return _read_dotted(element.expect(OID).body)


@functools.lru_cache(maxsize=128)
def _read_dotted(body: bytes) -> str:
    if not 0 < len(body) <= _LONGEST_OID or body[-1] & 0x80:
        raise FormatError("DER: not an object identifier")
    numbers = []
    number = 0
    for byte in body:
        number = number << 7 | byte & 0x7F
        if not byte & 0x80:
            numbers.append(number)
            number = 0
    first = min(numbers[0] // 40, 2)
    second = numbers[0] - 40 * first
    return ".".join(str(number) for number in (first, second, *numbers[1:]))


def _read_at(data: bytes, offset: int) -> Element:
    """The element that begins at a place."""
    if len(data) < offset + 2 or data[offset] & 0x1F == 0x1F:
        raise FormatError("DER: truncated, or not DER")

    size = data[offset + 1]
    start = offset + 2
    if size & 0x80:
        count = size & 0x7F
        length = data[start : start + count]
        start += count
        if not 1 <= count <= 4 or len(length) != count or length[0] == 0:
            raise FormatError("DER: a length is not in its shortest form")
        size = int.from_bytes(length, "big")
        if size < 0x80:
            raise FormatError("DER: a length is not in its shortest form")

    if start + size > len(data):
        raise FormatError("DER: truncated")
    return Element(data[offset], data[start : start + size], data[offset : start + size])
