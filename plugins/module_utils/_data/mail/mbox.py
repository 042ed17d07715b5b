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
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import encrypted_marks, process_pool
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Item, Tally
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mail_outcome, smime

_CHUNK = 4 << 20
#: A mail that is larger is copied and not looked at. Several copies of one mail are in memory at once.
LARGEST = 96 << 20
_FROM = b"From "
#: A line may end with CR, LF or both; some programs put a quoted line of their own behind the first one.
_FIRST_LINES = rb"From [^\r\n]*(?:\r*\n|\r)(?:>From [^\r\n]*(?:\r*\n|\r))*"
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
    file: int, size: int, keys: Sequence[Decryptor], output: Any, tally: Tally, progress: Callable[[int], object]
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
    count = process_pool.count_processes_for(keys)

    def work(batch: list[Place]) -> list[_Done]:
        return [_recover_mail(file, place, keys) for place in batch]

    start = 0  # of what is copied as it is
    for batch in process_pool.work_in_order(work, process_pool.make_batches(find_places(file, size)), count):
        for done in batch:
            tally.add(done.item, done.place.size, done.place.size if done.content is None else len(done.content))
            if done.content is not None:
                output.copy(file, start, done.place.offset - start)
                output.write(done.content)
                start = done.place.offset + done.place.size
        progress(batch[-1].place.offset + batch[-1].place.size)
    output.copy(file, start, size - start)


def begins_mailbox(begin: bytes) -> bool:
    """Whether a file that begins so is a mailbox."""
    return _IN_FRONT.match(begin) is not None


def quote(content: bytes) -> bytes:
    """Text in which no line begins a mail."""
    return _QUOTED.sub(rb">\1", content) if b"From " in content else content


def find_places(file: int, size: int) -> Iterator[Place]:
    """The mails of an open mailbox."""
    number = 0
    begin = 0
    match = _IN_FRONT.match(os.pread(file, _LONGEST, 0))
    first = match.end() if match else 0
    for offset in _find_beginnings(file, size):
        if offset > first:
            yield Place(number + 1, begin, offset - begin)
            number += 1
            begin = offset
    if size:
        yield Place(number + 1, begin, size - begin)


def _find_beginnings(file: int, size: int) -> Iterator[int]:
    """The offsets at which mails begin, but for the first byte of the file."""
    kept, base = b"", 0  # the end of what was read before, and the offset at which it begins
    place = 0
    while place < size:
        chunk = os.pread(file, min(_CHUNK, size - place), place)
        if not chunk:
            return
        place += len(chunk)
        data = kept + chunk
        # What may begin a mail is looked at when all of it is read; at the end it waits for the next piece.
        limit = len(data) if place >= size else max(0, len(data) - _LONGEST)
        begin = data.find(_FROM, 1, limit)
        while begin >= 0:
            if data[begin - 1] in b"\r\n" and _BEGIN.match(data, begin, begin + _LONGEST):
                yield base + begin
            begin = data.find(_FROM, begin + 1, limit)
        # One byte more shows whether a line begins there.
        cut = max(0, limit - len(_FROM))
        kept = data[cut:]
        base = base + cut


def _recover_mail(file: int, place: Place, keys: Sequence[Decryptor]) -> _Done:
    if place.size > LARGEST:
        is_encrypted = encrypted_marks.count_in_file(file, place.offset, place.size) > 0
        return _Done(place, mail_outcome.describe_large(str(place.number), LARGEST, is_encrypted, place.offset))
    data = _read(file, place)
    match = _FROM_LINES.match(data)
    begin = match.end() if match else 0
    end = max(begin, len(data) - _count_blank_line(data))
    mail = smime.recover(data[begin:end], keys, quote)
    item = mail.item(str(place.number), place.offset)
    if mail.content is None:
        return _Done(place, item)
    line_end = b"" if mail.content.endswith(b"\n") else b"\n"
    first = data[: begin - 1] + b"\n" if data[begin - 1 : begin] == b"\r" else data[:begin]
    return _Done(place, item, b"".join((first, mail.content, line_end, data[end:] or b"\n")))


def _read(file: int, place: Place) -> bytes:
    data = os.pread(file, place.size, place.offset)
    while len(data) < place.size:  # a read gives at most 2 GiB
        more = os.pread(file, place.size - len(data), place.offset + len(data))
        if not more:
            break
        data += more
    return data


def _count_blank_line(data: bytes) -> int:
    """Bytes of the blank line that ends a mail; it is the mailbox's."""
    if data.endswith(b"\n\r\n"):
        return 2
    return 1 if data.endswith((b"\n\n", b"\r\r")) else 0
