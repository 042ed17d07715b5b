# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decompress and recompress Dovecot's Maildir mails, attachments and whole mailboxes.

Python provides gzip, bzip2 and xz; Zstandard requires the program ``zstd``. No more is decompressed than the caller
requests. Compressed output contains no timestamp, so the same content always gives the same bytes.
"""

from __future__ import annotations

import bz2
import contextlib
import gzip
import lzma
import subprocess
import zlib
from collections.abc import Callable, Iterator
from typing import Any

from ..._base.errors import DataDamaged, DataUnsupported
from ..._base.fs import bounded_reads, memory_file
from . import optional_programs

GZIP = "gzip"
BZIP2 = "bzip2"
XZ = "xz"
ZSTD = "zstd"
#: The compression format of each magic number. That of bzip2 includes the compression level.
KIND_BY_MAGIC = {
    b"\x1f\x8b\x08": GZIP,
    b"\xfd7zXZ\x00": XZ,
    b"\x28\xb5\x2f\xfd": ZSTD,
    b"BZh11AY&SY": BZIP2,
    b"BZh21AY&SY": BZIP2,
    b"BZh31AY&SY": BZIP2,
    b"BZh41AY&SY": BZIP2,
    b"BZh51AY&SY": BZIP2,
    b"BZh61AY&SY": BZIP2,
    b"BZh71AY&SY": BZIP2,
    b"BZh81AY&SY": BZIP2,
    b"BZh91AY&SY": BZIP2,
}
KINDS = (GZIP, BZIP2, XZ, ZSTD)
_OPENERS: dict[str, Callable[..., Any]] = {GZIP: gzip.open, BZIP2: bz2.open, XZ: lzma.open}


def decompress(kind: str, content: bytes, max_size: int) -> tuple[bytes, bool]:
    """Return at most ``max_size`` bytes of the decompressed content, and whether that is all of it.

    ``kind`` is the compression format: ``gzip``, ``bzip2``, ``xz`` or ``zstd``.

    Raises:
        DataDamaged: The content is truncated or altered.
        DataUnsupported: The content needs the program ``zstd``, which is not installed.
    """
    with memory_file.open_with_content(content) as file, open_reader(kind, file) as reader:
        decompressed = read_up_to(reader, max_size + 1)
    is_complete = len(decompressed) <= max_size
    return decompressed[:max_size], is_complete


def read_up_to(reader: Any, size: int) -> bytes:
    """Read ``size`` bytes from a decompressing reader, or fewer at the end of the data.

    Raises:
        DataDamaged: The compressed data is truncated or altered.
    """
    try:
        return bounded_reads.read_stream(reader.read, size)
    except (OSError, EOFError, zlib.error, lzma.LZMAError) as error:
        raise DataDamaged("the compressed data is truncated or altered") from error


def create_compressor(kind: str) -> Any:
    """Return an incremental compressor for this format, with the methods ``compress`` and ``flush``.

    Raises:
        DataUnsupported: The format is Zstandard, which is supported only for content that is in memory.
    """
    if kind == GZIP:
        return zlib.compressobj(wbits=31)
    if kind == ZSTD:
        raise DataUnsupported(
            "it is compressed with Zstandard: decompress it with zstd -d and use the result as the source"
        )
    if kind == BZIP2:
        return bz2.BZ2Compressor()
    return lzma.LZMACompressor()


def compress(kind: str, content: bytes) -> bytes:
    """Compress the content with gzip, bzip2, xz or Zstandard."""
    if kind == ZSTD:
        with memory_file.open_with_content(content) as file:
            command = [_find_zstd(), "-qc"]
            return subprocess.run(command, stdin=file, capture_output=True, check=True).stdout  # noqa: S603
    compressor = create_compressor(kind)
    compressed = compressor.compress(content)
    return bytes(compressed + compressor.flush())


@contextlib.contextmanager
def open_reader(kind: str, file: Any) -> Iterator[Any]:
    """Yield a reader that decompresses an open file. ``kind`` is ``gzip``, ``bzip2``, ``xz`` or ``zstd``."""
    if kind != ZSTD:
        with _OPENERS[kind](file) as reader:
            yield reader
        return

    command = [_find_zstd(), "-dqc"]
    process = subprocess.Popen(command, stdin=file, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)  # noqa: S603
    with process:
        yield _ProcessReader(process)
        process.kill()  # the caller may not have read everything


class _ProcessReader:
    """A reader of a process's standard output that accepts the end of the output only if the process succeeds."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        """Wrap a running decompression program, whose standard output is to be read like a file."""
        self._process = process

    def read(self, size: int) -> bytes:
        """Read up to ``size`` bytes of the process's output. At its end, raise EOFError if the process has failed."""
        chunk = self._process.stdout.read(size) if self._process.stdout else b""
        if chunk:
            return chunk
        exit_status = self._process.wait()
        if exit_status:
            raise EOFError("the program failed")
        return chunk


def _find_zstd() -> str:
    """Return the path of the program ``zstd``, or raise DataUnsupported if it is not installed."""
    program = optional_programs.find(optional_programs.ZSTD)
    if program is None:
        raise DataUnsupported("it is compressed with Zstandard, which requires the program zstd: install the package")
    return program
