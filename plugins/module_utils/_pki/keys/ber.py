# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the BER (X.690) of third-party PKCS#12 and PKCS#7 files to DER.

Windows, Java and NSS write indefinite lengths and constructed strings. Converting them first lets the one strict reader
(der.py) parse everything. The elements of a SET are not sorted, because nothing here signs. The depth is bounded, and
so is the work, by the size of the file.
"""

from __future__ import annotations

from ..._base.errors import FormatError
from . import der

_MAX_DEPTH = 32
_MAX_ELEMENTS = 50_000
_CONSTRUCTED = 0x20
_END_OF_CONTENTS = b"\0\0"


def to_der(data: bytes) -> bytes:
    """Return the first BER element of ``data`` as DER, ignoring trailing bytes.

    Raises:
        FormatError: The element is truncated, nested too deeply, or not valid BER.
    """
    return _Reader(data).read_element(0, 0)[0]


class _Reader:
    def __init__(self, data: bytes) -> None:
        """Start reading BER data."""
        self._data = data
        self._remaining_elements = _MAX_ELEMENTS

    def read_element(self, offset: int, depth: int) -> tuple[bytes, int]:
        """Return the element at an offset as DER, and the offset after it."""
        tag, size, start = self._read_header(offset)
        self._remaining_elements -= 1
        if depth > _MAX_DEPTH or not self._remaining_elements:
            raise FormatError("BER: too many elements, or nested too deeply")

        end = None if size is None else start + size
        if end is not None and end > len(self._data):
            raise FormatError("BER: truncated")
        if not tag & _CONSTRUCTED:
            if end is None:
                raise FormatError("BER: a primitive element has no length")
            return der.write(tag, self._data[start:end]), end

        children, next_offset = self._read_children(start, end, depth)
        if tag == der.OCTET_STRING | _CONSTRUCTED:
            segments = [der.read(child).expect(der.OCTET_STRING).body for child in children]
            return der.write(der.OCTET_STRING, *segments), next_offset
        return der.write(tag, *children), next_offset

    def _read_children(self, offset: int, end: int | None, depth: int) -> tuple[list[bytes], int]:
        """Return a constructed element's children as DER, and the offset after it; ``end`` is None if indefinite."""
        children: list[bytes] = []
        while offset != end:
            if end is None and self._data[offset : offset + 2] == _END_OF_CONTENTS:
                return children, offset + 2
            child, offset = self.read_element(offset, depth + 1)
            children.append(child)
            if end is not None and offset > end:
                raise FormatError("BER: an element is longer than its parent")
        return children, offset

    def _read_header(self, offset: int) -> tuple[int, int | None, int]:
        """Return the tag, the length (None if indefinite) and the offset of the content."""
        data = self._data
        if len(data) < offset + 2 or data[offset] & 0x1F == 0x1F:
            raise FormatError("BER: truncated, or an unsupported tag")

        tag = data[offset]
        size = data[offset + 1]
        start = offset + 2
        if size == 0x80:
            return tag, None, start
        if size & 0x80:
            count = size & 0x7F
            if count > 8 or len(data) < start + count:
                raise FormatError("BER: truncated")
            size = int.from_bytes(data[start : start + count], "big")
            start += count
        return tag, size, start
