# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write the subset of DER (X.690) that private keys and certificates need.

Only one-byte tags and definite, minimal lengths are accepted, and trailing bytes are refused, so each value has one
encoding. asn1crypto is not used because it reads BER lazily, accepting two encodings of one message, and takes longer
to import than twenty keys take to read (docs/adr/0003-own-strict-der.md).
"""

from __future__ import annotations

import functools
import re
from typing import NamedTuple

from ..._base.errors import FormatError

INTEGER = 0x02
BIT_STRING = 0x03
OCTET_STRING = 0x04
NULL = 0x05
OID = 0x06
SEQUENCE = 0x30
SET = 0x31

#: Input may be untrusted. These limits keep the work proportional to its size.
_MAX_CHILDREN = 20_000
_MAX_OID_SIZE = 64
#: The tag of a SEQUENCE, soon followed by a tag or length that does not occur in ASCII text.
_SEQUENCE_START = re.compile(rb"\x30[ -~\s]{0,15}[^ -~\s]")


class Element(NamedTuple):
    """A DER element: its tag byte, its content (``body``) and its complete encoding (``whole``)."""

    tag: int
    body: bytes
    whole: bytes

    def children(self) -> list[Element]:
        """Parse the content as a series of DER elements; raise FormatError if it is malformed."""
        elements = []
        offset = 0
        while offset < len(self.body):
            element = _read_at(self.body, offset)
            elements.append(element)
            offset += len(element.whole)
            if len(elements) > _MAX_CHILDREN:
                raise FormatError("DER: too many elements")
        return elements

    def expect(self, tag: int) -> Element:
        """Return this element; raise FormatError unless it has the given tag."""
        if self.tag != tag:
            raise FormatError("DER: an element has an unexpected type")
        return self

    def integer(self) -> int:
        """Return the value of a non-negative INTEGER; raise FormatError for anything else."""
        body = self.expect(INTEGER).body
        if not body or body[0] & 0x80 or (len(body) > 1 and body[0] == 0 and not body[1] & 0x80):
            raise FormatError("DER: not a non-negative integer in its shortest form")
        return int.from_bytes(body, "big")

    def bits(self) -> bytes:
        """Return the bytes of a BIT STRING without unused bits; raise FormatError for anything else."""
        body = self.expect(BIT_STRING).body
        if body[:1] != b"\x00":
            raise FormatError("DER: a bit string does not hold whole bytes")
        return body[1:]


def looks_like_sequence(data: bytes) -> bool:
    """Return whether data begins like a SEQUENCE, valid or not. Its tag alone is also the character 0."""
    return _SEQUENCE_START.match(data) is not None


def read(data: bytes) -> Element:
    """Parse exactly one DER element; raise FormatError if it is malformed or has trailing bytes."""
    element = _read_at(data, 0)
    if len(element.whole) != len(data):
        raise FormatError("DER: trailing bytes")
    return element


def read_first(data: bytes, offset: int = 0) -> Element:
    """Parse the DER element at an offset, ignoring trailing bytes; raise FormatError if it is malformed."""
    return _read_at(data, offset)


def read_sequence(data: bytes) -> list[Element]:
    """Parse exactly one SEQUENCE and return its children; raise FormatError for anything else."""
    return read(data).expect(SEQUENCE).children()


def write(tag: int, *parts: bytes) -> bytes:
    """Encode one element whose content is the concatenation of ``parts``."""
    body = b"".join(parts)
    size = len(body)
    if size < 0x80:
        return bytes((tag, size)) + body
    length = size.to_bytes((size.bit_length() + 7) // 8, "big")
    return bytes((tag, 0x80 | len(length))) + length + body


def write_integer(value: int) -> bytes:
    """Encode a non-negative INTEGER."""
    return write(INTEGER, value.to_bytes(value.bit_length() // 8 + 1, "big"))


def write_bits(data: bytes) -> bytes:
    """Encode a BIT STRING of whole bytes."""
    return write(BIT_STRING, b"\x00", data)


@functools.lru_cache(maxsize=128)
def oid(dotted: str) -> bytes:
    """Encode a dotted OBJECT IDENTIFIER."""
    first, second, *rest = (int(part) for part in dotted.split("."))
    body = bytearray()
    for number in (first * 40 + second, *rest):
        groups = [number & 0x7F]
        while number > 0x7F:
            number >>= 7
            groups.append(number & 0x7F | 0x80)
        body += bytes(reversed(groups))
    return write(OID, bytes(body))


def read_oid(element: Element) -> str:
    """Return an OBJECT IDENTIFIER in dotted form; raise FormatError for anything else."""
    return _decode_oid(element.expect(OID).body)


@functools.lru_cache(maxsize=128)
def _decode_oid(body: bytes) -> str:
    """Convert the content bytes of an OBJECT IDENTIFIER to dotted form."""
    if not 0 < len(body) <= _MAX_OID_SIZE or body[-1] & 0x80:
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
    """Parse the DER element at an offset."""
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
