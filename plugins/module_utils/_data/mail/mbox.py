# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A mailbox in one file (mbox), decrypted into another: every mail in its place.

- The file is read once, in pieces; memory depends on the largest mail that is decrypted, never on the mailbox.
- A mail begins with a line ``From `` that a header field follows, whatever is in front of it. So a text that says
  ``From now on`` begins none, and none vanishes in the one before when a blank line or the time is missing.
- Mails that are not decrypted are copied byte for byte, with whatever quoting they have.
- In what was decrypted, lines that begin with ``From `` (after any number of ``>``) get a ``>`` in front, as in mboxrd:
  readers take it off again, and no such line passes for the first one of a mail.
- A mailbox that changes while it is read ends with an error and no output.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    encrypted_marks,
    process_pool,
    streamed_output,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Item, Tally
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mail_outcome, smime

_CHUNK = 4 << 20
#: A mail that is larger is copied and not looked at. Several copies of one mail are in memory at once.
LARGEST = 96 << 20
_FROM = b"From "
#: A line may end with CR, LF or both; some programs put a quoted line of their own behind the first one.
_FIRST_LINES = rb"From [^\r\n]*(?:\r*\n|\r)(?:>From [^\r\n]*(?:\r*\n|\r))*"
#: A separator that is followed by the name of a header field.
_BEGIN = re.compile(_FIRST_LINES + rb"[!-9;-~]+[ \t]*:")
#: In front of the first mail of a file there may be more: a byte-order mark, blank lines, a quotation mark.
_IN_FRONT = re.compile(rb"(?:\xef\xbb\xbf)?[ \t\r\n]*(?=>?From )>?")
_FROM_LINES = re.compile(_IN_FRONT.pattern + _FIRST_LINES)
_QUOTED = re.compile(rb"^(>*From )", re.MULTILINE)
#: The lines that begin a mail, with the name of its first field.
_LONGEST = 2048


@dataclass(frozen=True)
class Place:
    """Where a mail is in the file: its number, from 1, and its bytes with the From_ line."""

    number: int
    offset: int
    size: int


@dataclass(frozen=True)
class _Done:
    """What came of a mail; ``content`` stands in its place when there is some."""

    place: Place
    item: Item
    content: bytes | None = field(default=None, repr=False)


def recover(
    descriptor: int,
    size: int,
    keys: Sequence[Decryptor],
    output: streamed_output.Nowhere,
    tally: Tally,
    progress: Callable[[int], object],
) -> None:
    """Decrypt the mails of an open mailbox.

    Args:
        file: descriptor of the mailbox.
        size: bytes of it that are read.
        keys: to decrypt with.
        output: gets the new mailbox (``streamed_output.Nowhere`` or ``Output``).
        tally: gets every mail.
        progress: called with the bytes that are done.

    Raises:
        FileError: the disk is full, or the mailbox changed.
        HostError, TokenError: a process or a token failed.
    """
    process_count = process_pool.count_processes_for(keys)
    batches = process_pool.make_batches(find_places(descriptor, size))

    def decrypt_batch(batch: list[Place]) -> list[_Done]:
        return [_recover_mail(descriptor, span, keys) for span in batch]

    copy_from = 0  # the start of the unchanged emails that have not been copied yet
    results: list[_Done]
    for results in process_pool.work_in_order(decrypt_batch, batches, process_count):
        for result in results:
            span = result.place
            if result.content is None:
                tally.add(result.item, span.size, span.size)
                continue
            tally.add(result.item, span.size, len(result.content))
            output.copy(descriptor, copy_from, span.offset - copy_from)
            output.write(result.content)
            copy_from = span.offset + span.size

        last_span = results[-1].place
        progress(last_span.offset + last_span.size)
    output.copy(descriptor, copy_from, size - copy_from)


def begins_mailbox(first_bytes: bytes) -> bool:
    """Whether a file that begins so is a mailbox."""
    return _IN_FRONT.match(first_bytes) is not None


def quote(content: bytes) -> bytes:
    """Text in which no line begins a mail."""
    if b"From " not in content:
        return content
    return _QUOTED.sub(rb">\1", content)


def find_places(descriptor: int, size: int) -> Iterator[Place]:
    """The mails of an open mailbox."""
    prefix = _IN_FRONT.match(os.pread(descriptor, _LONGEST, 0))
    first_separator = prefix.end() if prefix else 0

    number = 1
    start = 0
    for offset in _find_beginnings(descriptor, size):
        if offset > first_separator:
            yield Place(number, start, offset - start)
            number += 1
            start = offset
    if size:
        yield Place(number, start, size - start)


def _find_beginnings(descriptor: int, size: int) -> Iterator[int]:
    """The offsets at which mails begin, but for the first byte of the file."""
    carried_over = b""  # the end of the previous chunk
    data_offset = 0  # the file offset of its first byte
    read_offset = 0
    while read_offset < size:
        chunk = os.pread(descriptor, min(_CHUNK, size - read_offset), read_offset)
        if not chunk:
            return
        read_offset += len(chunk)
        data = carried_over + chunk

        # A separator near the end of the chunk may be incomplete, so it is examined with the next chunk.
        limit = len(data)
        if read_offset < size:
            limit = max(0, len(data) - _LONGEST)
        position = data.find(_FROM, 1, limit)
        while position >= 0:
            if data[position - 1] in b"\r\n" and _BEGIN.match(data, position, position + _LONGEST):
                yield data_offset + position
            position = data.find(_FROM, position + 1, limit)

        # One byte more shows whether a line begins there.
        cut = max(0, limit - len(_FROM))
        carried_over = data[cut:]
        data_offset += cut


def _recover_mail(descriptor: int, span: Place, keys: Sequence[Decryptor]) -> _Done:
    if span.size > LARGEST:
        is_encrypted = encrypted_marks.count_in_file(descriptor, span.offset, span.size) > 0
        return _Done(span, mail_outcome.describe_large(str(span.number), LARGEST, is_encrypted, span.offset))

    data = _read(descriptor, span)
    match = _FROM_LINES.match(data)
    start = match.end() if match else 0
    end = max(start, len(data) - _count_blank_line(data))
    mail = smime.recover(data[start:end], keys, quote)
    item = mail.item(str(span.number), span.offset)
    if mail.content is None:
        return _Done(span, item)

    separator = data[:start]
    if separator.endswith(b"\r"):
        separator = separator[:-1] + b"\n"
    pieces = [separator, mail.content]
    if not mail.content.endswith(b"\n"):
        pieces.append(b"\n")
    blank_line = data[end:] or b"\n"
    pieces.append(blank_line)
    return _Done(span, item, b"".join(pieces))


def _read(descriptor: int, span: Place) -> bytes:
    data = os.pread(descriptor, span.size, span.offset)
    while len(data) < span.size:  # one read returns at most 2 GiB
        more = os.pread(descriptor, span.size - len(data), span.offset + len(data))
        if not more:
            break
        data += more
    return data


def _count_blank_line(data: bytes) -> int:
    """Bytes of the blank line that ends a mail; it is the mailbox's."""
    if data.endswith(b"\n\r\n"):
        return 2
    if data.endswith((b"\n\n", b"\r\r")):
        return 1
    return 0
