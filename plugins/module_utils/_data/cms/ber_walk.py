# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A walk over the BER (X.690) of messages, which may be large: nothing is copied, rewritten or kept.

Mail programs write messages with indefinite lengths and octet strings in pieces. ``_keys/ber.py`` rewrites as DER what
is small; here there are only places, and the pieces of the content are views of the message. The work is in proportion
to the message, whatever its lengths claim, and the depth is bounded. So is the number of elements (``Bounded``): one
without a length is walked for its end, again for each that it lies in, and may hold millions of empty ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any, Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataTooLarge

#: A message or a part of it. Slices of a memoryview copy nothing.
Buffer = Union[bytes, memoryview]
#: An element's tag, and the offsets of the start of its content, the end of its content, and the end of the element.
#: The last two differ by the end-of-contents marker if the length is indefinite.
Element = tuple[int, int, int, int]

CONSTRUCTED = 0x20
OCTETS = 0x04
_DEEPEST = 32
#: OpenSSL reads octet strings in pieces of pieces no deeper.
_DEEPEST_PIECES = 5
#: Pieces are 1,000 bytes and more where programs make them.
_MOST_PIECES = 1_000_000

#: Steps over elements in one message. The largest that is read, streamed in pieces of 1,000 bytes, takes a sixth.
_MOST_STEPS = 5_000_000
#: The scan for an end-of-contents marker charges its steps to the budget in batches of this size.
_SPENT_AT_ONCE = 1024
_TOO_MANY = "the message has too many elements"
#: The remaining steps, in a list of one item so that they can be updated in place. None means no limit.
_LEFT: ContextVar[list[int] | None] = ContextVar("elements_left", default=None)


class Bounded:
    """Within it, a message, or a mail with all messages in it, is walked no further than any needs.

    What goes further raises DataTooLarge. Of several the outermost counts.
    """

    _token: Any = None

    def __enter__(self) -> None:
        if _LEFT.get() is None:
            self._token = _LEFT.set([_MOST_STEPS])

    def __exit__(self, *_exception: object) -> None:
        if self._token is not None:
            _LEFT.reset(self._token)


def _spend(steps: int) -> None:
    steps_left = _LEFT.get()
    if steps_left is not None:
        steps_left[0] -= steps
        if steps_left[0] < 0:
            raise DataTooLarge(_TOO_MANY)


def read_element(data: Buffer, offset: int, limit: int) -> Element:
    """The element at a place: its tag, where its content begins and ends, and what is behind it.

    Raises:
        DataDamaged: it is cut off, or no BER.
    """
    # This is ``_spend`` for one step, without the cost of a call.
    steps_left = _LEFT.get()
    if steps_left is not None:
        steps_left[0] -= 1
        if steps_left[0] < 0:
            raise DataTooLarge(_TOO_MANY)

    # Most elements have a tag and a length of one byte each. This shortcut gives the same result as ``read_header``.
    if limit >= offset + 2 and data[offset + 1] < 0x80 and data[offset] & 0x1F != 0x1F:
        end = offset + 2 + data[offset + 1]
        if end <= limit:
            return data[offset], offset + 2, end, end

    tag, start, stop = read_header(data, offset, limit)
    if stop is not None:
        return tag, start, stop, stop
    stop = _find_end_mark(data, start, limit)
    return tag, start, stop, stop + 2


def walk_children(data: Buffer, start: int, stop: int) -> Iterator[Element]:
    """The elements in a content, in their order.

    Raises:
        DataDamaged: as ``read_element``.
    """
    offset = start
    while offset < stop:
        child = read_element(data, offset, stop)
        yield child
        offset = child[3]  # the end of the child


def read_octets(data: Buffer, octet_string: Element) -> list[Buffer]:
    """The pieces of an octet string (whatever its tag), as views when ``data`` is one.

    Raises:
        DataDamaged: it is not made of octet strings.
        DataTooLarge: it has more pieces than any program makes.
    """
    tag, start, stop, _end = octet_string
    if not tag & CONSTRUCTED:
        return [data[start:stop]]
    pieces: list[Buffer] = []
    _gather(data, start, stop, pieces, 1)
    return pieces


def _gather(data: Buffer, start: int, stop: int, pieces: list[Buffer], depth: int) -> None:
    offset = start
    while offset < stop:
        tag, piece_start, piece_stop, offset = read_element(data, offset, stop)
        if tag == OCTETS:
            pieces.append(data[piece_start:piece_stop])
        elif tag == OCTETS | CONSTRUCTED and depth < _DEEPEST_PIECES:
            if piece_start == piece_stop:
                continue
            _gather(data, piece_start, piece_stop, pieces, depth + 1)
        else:
            raise DataDamaged("a constructed octet string contains an element of another type")
        if len(pieces) > _MOST_PIECES:
            raise DataTooLarge("the content is split into too many pieces")


def read_header(data: Buffer, offset: int, limit: int, content_limit: int | None = None) -> tuple[int, int, int | None]:
    """Tag, place of the content, and its end (None: at an end mark), which lies in the data, or before ``most``."""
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


def _find_end_mark(data: Buffer, offset: int, limit: int) -> int:
    """Where the end mark is of the element without a length whose content begins at the place."""
    depth = 1
    steps = 0
    while True:
        steps += 1
        if steps == _SPENT_AT_ONCE:
            _spend(steps)
            steps = 0

        if limit >= offset + 2 and data[offset] == 0 and data[offset + 1] == 0:  # an end-of-contents marker
            depth -= 1
            if not depth:
                _spend(steps)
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
            if depth > _DEEPEST:
                raise DataDamaged("the message is nested too deeply")
            offset = start
        else:
            offset = stop
