# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How much is encrypted in Outlook's data file (.pst, .ost), whatever its mails look like.

The file is a heap of blocks with a tree that says which are in use ([MS-PST] section 2.2.2). All of these are looked at
for the marks of encrypted messages, and nothing is made of them. So who takes the mails out of the file can be held to
the number: a mail that is left out without a word is missed.
"""

from __future__ import annotations

import os
import struct
import zlib
from collections.abc import Iterator
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import encrypted_marks
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataUnsupported


class _Layout(NamedTuple):
    """Where things are: of the file how its content is written, and the tree; of a page its size and its counts.

    ``branch`` and ``leaf`` are rows of the tree: the place of a page is the last number of a branch. A leaf has number,
    place and size of a block, and in the newest form the size that it has without its compression.
    """

    writing: int
    tree: int
    page: int
    about: int
    counts: str
    branch: str
    leaf: str


_LAYOUTS = {
    **dict.fromkeys((14, 15), _Layout(461, 196, 512, 496, "<BBBB", "<III", "<IIHH")),  # Outlook 97 to 2002
    **dict.fromkeys((21, 23), _Layout(513, 240, 512, 488, "<BBBB", "<QQQ", "<QQHH")),
    36: _Layout(513, 240, 4096, 4056, "<HHBB", "<QQQ", "<QQHH"),  # .ost since Outlook 2013
}
_HEADER = 564
_COMPRESSED = 36
_AS_IT_IS = 0
_PERMUTED = 1
#: What each byte stands for in a file that is written so ([MS-PST] section 5.1); it hides nothing from anybody.
PLAIN = bytes.fromhex(
    "47f1b4e60b6a7248854e9eebe2f89453e0bba002e85a09abdbe3bac67cc310dd39059630f53760828cc9134a6b1df3fb8f2697ca"
    "911701c4322d6e3195ffd923d1005e79dc443b1a28c5615720903d83b943be67d2464276c06d5b7eb20f16293ca903540dda5ddf"
    "f6b7c762cd8d06d3695c86d614f7a56675acb1e94521700c879f74a4224c6fbf1f56aa2eb3783350b0a392bccf191ca763cb1e4d"
    "3e4b1b9b4fe7f0eead3ab55904ea40552551e57a893868527bfc27aed7bdfa07f4cc8e5fef359c842b15d5773449b6120a7f7188"
    "fd9d18417d93d8582ccefe24afdeb836c8a180a69998a82f0e816573e4c2a28ad4e111d0088b2af2ed9a643fc16cf9ec"
)
_INTERNAL = 2  # a block that names others
_PIECE = 4 << 20


def count_encrypted(file: int, size: int) -> int:
    """How many encrypted messages an open data file of this size has.

    Raises:
        DataDamaged: its tree of blocks cannot be followed.
        DataUnsupported: it is in a form that is not read.
    """
    begin = os.pread(file, _HEADER, 0)
    if len(begin) < _HEADER:
        raise DataDamaged("the Outlook data file is truncated")
    version = int.from_bytes(begin[10:12], "little")
    layout = _LAYOUTS.get(version)
    writing = begin[layout.writing] if layout else None
    if layout is None or writing not in (_AS_IT_IS, _PERMUTED):
        raise DataUnsupported(
            "it is an Outlook data file in an unsupported format (an unknown version, or Outlook's \"high "
            'encryption"): copy its folders into a new data file with Outlook and use that file as the source'
        )
    try:
        return encrypted_marks.count_in_pieces(_read_pieces(file, size, layout, writing, version == _COMPRESSED))
    except (struct.error, zlib.error, OverflowError) as error:
        raise DataDamaged("the Outlook data file is truncated or altered") from error


def _read_pieces(file: int, size: int, layout: _Layout, writing: int, may_be_compressed: bool) -> Iterator[bytes]:
    """What the blocks hold, many together, without the zeros that text has between its letters."""
    waiting = []
    waiting_size = 0
    read = 0
    for place, length, whole in _find_blocks(file, size, layout):
        read += length
        if read > size:
            raise DataDamaged("the Outlook data file has overlapping blocks")
        block = os.pread(file, length, place)
        if may_be_compressed and whole > length:
            block = zlib.decompressobj().decompress(block, whole)
        waiting.append(block)
        waiting_size += len(block)
        if waiting_size >= _PIECE:
            yield _make_plain(waiting, writing)
            waiting = []
            waiting_size = 0
    yield _make_plain(waiting, writing)


def _make_plain(blocks: list[bytes], writing: int) -> bytes:
    content = b"".join(blocks)
    return (content.translate(PLAIN) if writing == _PERMUTED else content).translate(None, b"\0")


def _find_blocks(file: int, size: int, layout: _Layout) -> Iterator[tuple[int, int, int]]:
    """Place and sizes of every block of data, in the order of their numbers, which is that of their writing."""
    (root,) = struct.unpack("<Q" if layout.leaf[1] == "Q" else "<I", _read_root(file, layout))
    pages = [root]
    seen = 0
    while pages:
        page = os.pread(file, layout.page, pages.pop())
        seen += 1
        if seen > size // layout.page:
            raise DataDamaged("the block tree of the Outlook data file does not end")
        count, _most, row_size, level = struct.unpack_from(layout.counts, page, layout.about)
        if count * row_size > layout.about:
            raise DataDamaged("the block tree of the Outlook data file is damaged")
        rows = [struct.unpack_from(layout.branch if level else layout.leaf, page, n * row_size) for n in range(count)]
        if level:
            pages += [row[-1] for row in reversed(rows)]
            continue
        yield from ((place, length, whole) for number, place, length, whole in rows if not number & _INTERNAL)


def _read_root(file: int, layout: _Layout) -> bytes:
    return os.pread(file, 8 if layout.leaf[1] == "Q" else 4, layout.tree)
