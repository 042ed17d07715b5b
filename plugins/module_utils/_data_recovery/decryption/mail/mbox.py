# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt an mbox file into another one, keeping the emails in their order.

- The file is read in one pass, in chunks. Memory use depends on the largest email that is decrypted, never on the size
  of the mailbox.
- An email starts at a ``From `` line that is followed by a header field, whatever precedes it. So a line such as
  ``From now on`` starts no email, and no email is merged into the previous one if a blank line or the date is missing.
- Emails that are not decrypted are copied byte for byte, with whatever quoting they have.
- In decrypted content, each line that starts with ``From `` after any number of ``>`` gets another ``>``, as in mboxrd.
  Mail clients remove it again, and no such line is mistaken for the start of an email.
- If the mailbox changes while it is read, the result is an error and no output.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from ...._base import process_pool
from .. import encryption_markers, streamed_output
from ..cms.decryptor import Decryptor
from ..item_outcomes import ItemOutcome, Tally
from . import mail_outcome, smime

_CHUNK_SIZE = 4 << 20
#: A larger email is copied without being decrypted, because several copies of an email are in memory at once.
MAX_MAIL_SIZE = 96 << 20
_FROM = b"From "
#: The separator before an email. Lines may end with CR, LF or both, and some programs add quoted ``>From`` lines.
_SEPARATOR = rb"From [^\r\n]*(?:\r*\n|\r)(?:>From [^\r\n]*(?:\r*\n|\r))*"
#: A separator that is followed by the name of a header field.
_MAIL_START = re.compile(_SEPARATOR + rb"[!-9;-~]+[ \t]*:")
#: What may precede the first separator of a file: a byte-order mark, blank lines and a ``>``.
_FILE_PREFIX = re.compile(rb"(?:\xef\xbb\xbf)?[ \t\r\n]*(?=>?From )>?")
_PREFIX_AND_SEPARATOR = re.compile(_FILE_PREFIX.pattern + _SEPARATOR)
_LINE_TO_QUOTE = re.compile(rb"^(>*From )", re.MULTILINE)
#: The maximum size of a separator, including the name of the first header field.
_MAX_SEPARATOR_SIZE = 2048


@dataclass(frozen=True)
class MailSpan:
    """The position of an email in an mbox file: its number, from 1, and its byte range including the From_ line."""

    number: int
    offset: int
    size: int


@dataclass(frozen=True)
class _SpanResult:
    """The result for one email of an mbox file.

    Attributes:
        span: The email's position in the source.
        item: The entry for the report.
        content: The bytes that replace the email, or None if it is copied unchanged.
    """

    span: MailSpan
    item: ItemOutcome
    content: bytes | None = field(default=None, repr=False)


def recover(
    descriptor: int,
    size: int,
    keys: Sequence[Decryptor],
    output: streamed_output.HashingOutput,
    tally: Tally,
    progress: Callable[[int], object],
) -> None:
    """Decrypt the emails of an open mbox file, and write the resulting mailbox to ``output``.

    Args:
        size: How many bytes of the file are read.
        tally: Receives the report entry of each email.
        progress: Called with the number of source bytes that have been processed.

    Raises:
        FileError: The disk is full, or the mailbox has changed.
        HostError, TokenError: A worker process or a token failed.
    """
    process_count = process_pool.count_processes_for(keys)
    batches = process_pool.split_into_batches(find_mails(descriptor, size))

    def decrypt_batch(batch: list[MailSpan]) -> list[_SpanResult]:
        """Decrypt the emails at these positions of the mbox file, and return the result for each."""
        return [_recover_mail(descriptor, span, keys) for span in batch]

    copy_from = 0  # the start of the unchanged emails that have not been copied yet
    results: list[_SpanResult]
    for results in process_pool.map_in_order(decrypt_batch, batches, process_count):
        for result in results:
            span = result.span
            if result.content is None:
                tally.add(result.item, span.size, span.size)
                continue
            tally.add(result.item, span.size, len(result.content))
            output.copy(descriptor, copy_from, span.offset - copy_from)
            output.write(result.content)
            copy_from = span.offset + span.size

        last_span = results[-1].span
        progress(last_span.offset + last_span.size)
    output.copy(descriptor, copy_from, size - copy_from)


def is_mbox(first_bytes: bytes) -> bool:
    """Return whether a file starts with the ``From `` line of an mbox file."""
    return _FILE_PREFIX.match(first_bytes) is not None


def quote_from_lines(content: bytes) -> bytes:
    """Prefix ``>`` to each line that starts with ``From ``, which in an mbox file would begin a new email.

    Lines that already have ``>`` before ``From `` get another one, so that the escaping can be undone.
    """
    if b"From " not in content:
        return content
    return _LINE_TO_QUOTE.sub(rb">\1", content)


def find_mails(descriptor: int, size: int) -> Iterator[MailSpan]:
    """Yield the position of each email in an open mbox file. Together, the positions cover the whole file."""
    prefix = _FILE_PREFIX.match(os.pread(descriptor, _MAX_SEPARATOR_SIZE, 0))
    first_separator = prefix.end() if prefix else 0

    number = 1
    start = 0
    for offset in _find_mail_starts(descriptor, size):
        if offset > first_separator:
            yield MailSpan(number, start, offset - start)
            number += 1
            start = offset
    if size:
        yield MailSpan(number, start, size - start)


def _find_mail_starts(descriptor: int, size: int) -> Iterator[int]:
    """Yield the offset of each ``From `` line that starts an email in an open mbox file, except at offset 0."""
    carried_over = b""  # the end of the previous chunk
    data_offset = 0  # the file offset of its first byte
    read_offset = 0
    while read_offset < size:
        chunk = os.pread(descriptor, min(_CHUNK_SIZE, size - read_offset), read_offset)
        if not chunk:
            return
        read_offset += len(chunk)
        data = carried_over + chunk

        # A separator near the end of the chunk may be incomplete, so it is examined with the next chunk.
        limit = len(data)
        if read_offset < size:
            limit = max(0, len(data) - _MAX_SEPARATOR_SIZE)
        position = data.find(_FROM, 1, limit)
        while position >= 0:
            if data[position - 1] in b"\r\n" and _MAIL_START.match(data, position, position + _MAX_SEPARATOR_SIZE):
                yield data_offset + position
            position = data.find(_FROM, position + 1, limit)

        # Keep a "From " that crosses the limit, and the byte before it, which shows whether it starts a line.
        cut = max(0, limit - len(_FROM))
        carried_over = data[cut:]
        data_offset += cut


def _recover_mail(descriptor: int, span: MailSpan, keys: Sequence[Decryptor]) -> _SpanResult:
    """Decrypt one email of an open mbox file, keeping its ``From `` line and the blank line after the email."""
    if span.size > MAX_MAIL_SIZE:
        is_encrypted = encryption_markers.count_in_file(descriptor, span.offset, span.size) > 0
        return _SpanResult(
            span, mail_outcome.describe_oversized(str(span.number), MAX_MAIL_SIZE, is_encrypted, span.offset)
        )

    data = _read_mail(descriptor, span)
    match = _PREFIX_AND_SEPARATOR.match(data)
    start = match.end() if match else 0
    end = max(start, len(data) - _measure_trailing_blank_line(data))
    mail = smime.recover(data[start:end], keys, quote_from_lines)
    item = mail.to_report_item(str(span.number), span.offset)
    if mail.content is None:
        return _SpanResult(span, item)

    separator = data[:start]
    if separator.endswith(b"\r"):
        separator = separator[:-1] + b"\n"
    pieces = [separator, mail.content]
    if not mail.content.endswith(b"\n"):
        pieces.append(b"\n")
    blank_line = data[end:] or b"\n"
    pieces.append(blank_line)
    return _SpanResult(span, item, b"".join(pieces))


def _read_mail(descriptor: int, span: MailSpan) -> bytes:
    """Read one email from an open mbox file. The result is shorter if the file has been truncated."""
    data = os.pread(descriptor, span.size, span.offset)
    while len(data) < span.size:  # one read returns at most 2 GiB
        more = os.pread(descriptor, span.size - len(data), span.offset + len(data))
        if not more:
            break
        data += more
    return data


def _measure_trailing_blank_line(data: bytes) -> int:
    """Return the size in bytes of the blank line that the mbox format adds after an email, or 0 if it is absent."""
    if data.endswith(b"\n\r\n"):
        return 2
    if data.endswith((b"\n\n", b"\r\r")):
        return 1
    return 0
