# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Walk the BER encoding (X.690) of a possibly large message without copying, rewriting or storing any of it.

Mail programs write messages with indefinite lengths and with octet strings that are split into pieces.
``_pki/keys/ber.py`` converts small structures to DER. This module only returns byte offsets, and content pieces that
are views of the message.

The work is linear in the size of the message, whatever its length fields claim, and the nesting depth is limited. So is
the number of elements visited (``ElementBudget``): an element of indefinite length is scanned to find its end, is
scanned again for each element that encloses it, and may contain millions of empty elements.

The loops here are tuned to a tight CPU limit (test_millions_of_empty_pieces_are_no_work). That is why they use plain
tuples and repeat some code inline. Add no call or other work per element.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any, Union

from ...._base.errors import DataDamaged, DataTooLarge

#: A message or a part of it. Slices of a memoryview copy nothing.
Buffer = Union[bytes, memoryview]
#: An element's tag, and the offsets of the start of its content, the end of its content, and the end of the element.
#: The last two differ by the end-of-contents marker if the length is indefinite.
Element = tuple[int, int, int, int]

CONSTRUCTED = 0x20
OCTET_STRING = 0x04
_MAX_DEPTH = 32
#: OpenSSL does not read octet strings whose pieces are nested more deeply.
_MAX_PIECE_DEPTH = 5
#: Real programs write pieces of at least 1,000 bytes.
_MAX_PIECES = 1_000_000

#: The limit for element visits per message. The largest supported message, in pieces of 1,000 bytes, needs a sixth.
_MAX_STEPS = 5_000_000
#: The scan for an end-of-contents marker charges its steps to the budget in batches of this size.
_STEP_BATCH_SIZE = 1024
_TOO_MANY_ELEMENTS = "the message has too many elements"
#: The remaining steps, in a list of one item so that they can be updated in place. None means no limit.
_STEPS_LEFT: ContextVar[list[int] | None] = ContextVar("elements_left", default=None)


class ElementBudget:
    """A context that limits how many BER elements are visited in a CMS message, or in all messages of one email.

    Exceeding the limit raises DataTooLarge. Nested contexts share the budget of the outermost one.
    """

    _token: Any = None

    def __enter__(self) -> None:
        """Start limiting the number of BER elements that are parsed, unless an enclosing context already does."""
        if _STEPS_LEFT.get() is None:
            self._token = _STEPS_LEFT.set([_MAX_STEPS])

    def __exit__(self, *_exception: object) -> None:
        """Remove the limit on the number of parsed BER elements, if this context has set it."""
        if self._token is not None:
            _STEPS_LEFT.reset(self._token)


def _charge_steps(steps: int) -> None:
    """Count ``steps`` parsed BER elements against the current message's limit, and raise DataTooLarge above it."""
    steps_left = _STEPS_LEFT.get()
    if steps_left is not None:
        steps_left[0] -= steps
        if steps_left[0] < 0:
            raise DataTooLarge(_TOO_MANY_ELEMENTS)


def read_element(data: Buffer, offset: int, limit: int) -> Element:
    """Return the tag, content start, content end and end of the BER element at ``offset``.

    Raises:
        DataDamaged: The element extends beyond the offset ``limit``, or is not valid BER.
        DataTooLarge: Too many elements have been visited (``ElementBudget``).
    """
    # This is ``_charge_steps`` for one step, without the cost of a call.
    steps_left = _STEPS_LEFT.get()
    if steps_left is not None:
        steps_left[0] -= 1
        if steps_left[0] < 0:
            raise DataTooLarge(_TOO_MANY_ELEMENTS)

    # Most elements have a tag and a length of one byte each. This shortcut gives the same result as ``read_header``.
    if limit >= offset + 2 and data[offset + 1] < 0x80 and data[offset] & 0x1F != 0x1F:
        end = offset + 2 + data[offset + 1]
        if end <= limit:
            return data[offset], offset + 2, end, end

    tag, start, stop = read_header(data, offset, limit)
    if stop is not None:
        return tag, start, stop, stop
    stop = _find_end_of_contents(data, start, limit)
    return tag, start, stop, stop + 2


def walk_children(data: Buffer, start: int, stop: int) -> Iterator[Element]:
    """Yield the consecutive BER elements between the offsets ``start`` and ``stop``.

    Raises:
        DataDamaged: An element is truncated, or is not valid BER.
    """
    offset = start
    while offset < stop:
        child = read_element(data, offset, stop)
        yield child
        offset = child[3]  # the end of the child


def read_octet_string(data: Buffer, octet_string: Element) -> list[Buffer]:
    """Return the pieces of a primitive or constructed octet string, which may have an implicit tag.

    If ``data`` is a memoryview, so are the pieces.

    Raises:
        DataDamaged: A piece is not an octet string.
        DataTooLarge: There are more pieces than any real program writes.
    """
    tag, start, stop, _end = octet_string
    if not tag & CONSTRUCTED:
        return [data[start:stop]]
    pieces: list[Buffer] = []
    _gather_pieces(data, start, stop, pieces, 1)
    return pieces


def _gather_pieces(data: Buffer, start: int, stop: int, pieces: list[Buffer], depth: int) -> None:
    """Append the content of each primitive BER octet string between two offsets to ``pieces``, recursively.

    ``depth`` is the current nesting level of constructed octet strings, which is limited.
    """
    offset = start
    while offset < stop:
        tag, piece_start, piece_stop, offset = read_element(data, offset, stop)
        if tag == OCTET_STRING:
            pieces.append(data[piece_start:piece_stop])
        elif tag == OCTET_STRING | CONSTRUCTED and depth < _MAX_PIECE_DEPTH:
            if piece_start == piece_stop:
                continue
            _gather_pieces(data, piece_start, piece_stop, pieces, depth + 1)
        else:
            raise DataDamaged("a constructed octet string contains an element of another type")
        if len(pieces) > _MAX_PIECES:
            raise DataTooLarge("the content is split into too many pieces")


def read_header(data: Buffer, offset: int, limit: int, content_limit: int | None = None) -> tuple[int, int, int | None]:
    """Return the tag, content start and content end of a BER element. The end is None if the length is indefinite.

    Args:
        limit: The offset that the element must not extend beyond.
        content_limit: A separate limit for the content, if ``data`` holds only a part of the message.
    """
    if limit < offset + 2:
        raise DataDamaged("the message is truncated")
    tag = data[offset]
    length_byte = data[offset + 1]
    start = offset + 2
    if tag & 0x1F == 0x1F:  # a tag of several bytes, which CMS does not use
        raise DataDamaged("the message has an invalid tag")

    if length_byte < 0x80:  # the short form
        stop = start + length_byte
    elif length_byte == 0x80:  # the indefinite form
        if not tag & CONSTRUCTED:
            raise DataDamaged("a primitive element has no length")
        return tag, start, None
    else:  # the long form
        length_size = length_byte & 0x7F
        if length_size > 8 or limit < start + length_size:
            raise DataDamaged("the message is truncated, or a length is too large")
        stop = start + length_size + int.from_bytes(data[start : start + length_size], "big")
        start += length_size

    if stop > (limit if content_limit is None else content_limit):
        raise DataDamaged("the message is truncated, or an element is longer than its parent")
    return tag, start, stop


def _find_end_of_contents(data: Buffer, offset: int, limit: int) -> int:
    """Return the offset of the end-of-contents marker of the indefinite-length content that starts at ``offset``."""
    depth = 1
    steps = 0
    while True:
        steps += 1
        if steps == _STEP_BATCH_SIZE:
            _charge_steps(steps)
            steps = 0

        if limit >= offset + 2 and data[offset] == 0 and data[offset + 1] == 0:  # an end-of-contents marker
            depth -= 1
            if not depth:
                _charge_steps(steps)
                return offset
            offset += 2
            continue

        # As in ``read_element``, a small element is skipped without a call.
        if limit >= offset + 2 and data[offset + 1] < 0x80 and data[offset] & 0x1F != 0x1F:
            next_offset = offset + 2 + data[offset + 1]
            if next_offset <= limit:
                offset = next_offset
                continue

        _tag, start, stop = read_header(data, offset, limit)
        if stop is None:
            depth += 1
            if depth > _MAX_DEPTH:
                raise DataDamaged("the message is nested too deeply")
            offset = start
        else:
            offset = stop
