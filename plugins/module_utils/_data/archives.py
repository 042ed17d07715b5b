# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search ZIP and tar archives, compressed or not, for encrypted content, and extract their files.

- An office document is also a ZIP file, but it counts as one file and not as an archive.
- Only regular files are extracted, and only below the given directory, whatever names the archive gives them. The other
  members (password-protected files, links, and names that lead elsewhere) are counted.
- No more is extracted than is plausible for compressed mail and files (``_MOST_TIMES``).
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import lzma
import os
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import compression, encrypted_marks, unpacked
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.archive_marks import ZIP, is_document
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataTooLarge, DataUnsupported
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories

#: The magic numbers of 7z and RAR.
_NOT_READ = (b"7z\xbc\xaf\x27\x1c", b"Rar!\x1a\x07")
#: The magic numbers of formats that can hide encrypted content from a search: ZIP, Outlook data files, and compression.
_MAY_HOLD = (ZIP, b"!BDN", *compression.BEGINNINGS)
#: An archive may expand to this many bytes, or to ``_MOST_TIMES`` times its size if that is more.
_LEAST_UNPACKED = 1 << 30
_MOST_TIMES = 100
_MOST_FILES = 1_000_000
_PIECE = 1 << 20
#: The exceptions that the archive readers raise for truncated or altered content; gzip and bzip2 raise OSError.
_DAMAGES = (
    OSError,
    EOFError,
    ValueError,
    RuntimeError,
    zipfile.BadZipFile,
    tarfile.TarError,
    zlib.error,
    lzma.LZMAError,
)
_DAMAGED = "the archive is truncated or altered"


def require_read(first_bytes: bytes) -> None:
    """Raise DataUnsupported if these bytes are the start of a 7z or RAR archive."""
    if first_bytes.startswith(_NOT_READ):
        raise DataUnsupported(
            "it is an unsupported archive (.7z or .rar): unpack it (7z x) and use the directory as the source"
        )


def has_encrypted(archive_file: Any, surely: bool = True) -> bool:
    """Return whether a ZIP or tar archive has encrypted content, or a member that cannot be read.

    Args:
        archive_file: The open archive, positioned at its start.
        surely: If false, a nested archive or compressed file also counts, because it may hide encrypted content.

    Raises:
        DataDamaged: The archive cannot be read.
        DataTooLarge: The archive is a decompression bomb.
        DataUnsupported: The archive uses an unsupported compression method.
    """
    return any(_is_encrypted(member, surely) for member in _read_members(archive_file))


@contextlib.contextmanager
def unpack(archive_file: Any, parent: str | None) -> Iterator[unpacked.Unpacked | None]:
    """Extract an archive into a temporary directory and yield that, or yield None if nothing in it can be encrypted.

    Args:
        archive_file: The open archive, positioned at its start.
        parent: The directory in which to create the temporary directory, or None for the system's default.

    Raises:
        DataDamaged, DataTooLarge, DataUnsupported: See ``has_encrypted``.
        FileError: The disk is full.
    """
    if not has_encrypted(archive_file, surely=False):
        yield None
        return

    archive_file.seek(0)
    with unpacked.hidden_folder(parent) as directory:
        skipped_count = 0
        for member in _read_members(archive_file):
            was_extracted = _write(member, directory)
            if not was_extracted:
                skipped_count += 1
        problem = _explain(skipped_count) if skipped_count else None
        yield unpacked.Unpacked(directory, problem)


@dataclass
class _ExtractionBudget:
    """The number of bytes that may still be read from all members of one archive."""

    remaining: int


class _Member:
    """A member of an archive. Its ``reader`` is None if it is password-protected or not a regular file."""

    def __init__(self, name: str, reader: Any, budget: _ExtractionBudget) -> None:
        self.name = name
        self.reader = reader
        self._budget = budget

    def read(self, size: int) -> bytes:
        """Read up to ``size`` bytes of the member, and raise DataTooLarge if the archive exceeds its size limit."""
        try:
            chunk = bytes(self.reader.read(size))
        except _DAMAGES as error:
            raise DataDamaged(_DAMAGED) from error

        self._budget.remaining -= len(chunk)
        if self._budget.remaining < 0:
            raise DataTooLarge("the archive's compression ratio exceeds the limit: unpack it by hand")
        return chunk


def _read_members(archive_file: Any) -> Iterator[_Member]:
    """Yield the members of a ZIP or tar archive, except directories, and enforce the limits on number and size."""
    archive_size = os.fstat(archive_file.fileno()).st_size
    budget = _ExtractionBudget(max(_LEAST_UNPACKED, _MOST_TIMES * archive_size))
    first_bytes = archive_file.read(16)
    archive_file.seek(0)

    try:
        if first_bytes.startswith(ZIP):
            members = _read_zip(archive_file)
        else:
            members = _read_tar(archive_file, _detect_compression(first_bytes))
        for number, (name, reader) in enumerate(members):
            if number > _MOST_FILES:
                raise DataTooLarge("the archive contains too many files")
            yield _Member(name, reader, budget)
    except NotImplementedError as error:
        raise DataUnsupported(
            "the archive uses an unsupported compression method, as Windows does for large files: unpack it (7z x) "
            "and use the directory as the source"
        ) from error
    except _DAMAGES as error:
        raise DataDamaged(_DAMAGED) from error


def _detect_compression(first_bytes: bytes) -> str:
    """Return the compression format of a file that starts with these bytes, or an empty string if it has none."""
    for magic, kind in compression.BEGINNINGS.items():
        if first_bytes.startswith(magic):
            return kind
    return ""


def _read_zip(archive_file: Any) -> Iterator[tuple[str, Any]]:
    """Yield the name and an open reader of each file in a ZIP archive. A password-protected file has no reader."""
    with zipfile.ZipFile(archive_file) as archive:
        for info in archive.infolist():
            if info.is_dir():
                continue
            if info.flag_bits & 1:  # password-protected
                yield info.filename, None
                continue
            with archive.open(info) as reader:
                yield info.filename, reader


def _read_tar(archive_file: Any, compression_kind: str) -> Iterator[tuple[str, Any]]:
    """Yield the name and an open reader of each file in a tar archive. A link or special file has no reader."""
    stream_context: contextlib.AbstractContextManager[Any] = contextlib.nullcontext(archive_file)
    if compression_kind:
        stream_context = compression.opened(compression_kind, archive_file)

    with stream_context as stream, tarfile.open(fileobj=stream, mode="r|") as archive:
        for info in archive:
            if info.isreg():
                yield info.name, archive.extractfile(info)
            elif not info.isdir():
                yield info.name, None


def _is_encrypted(member: _Member, certain_only: bool) -> bool:
    """Return whether an archive member is unreadable or contains an encrypted message.

    Unless ``certain_only`` is set, a nested archive or compressed file also counts.
    """
    if member.reader is None:
        return True
    first_chunk = member.read(_PIECE)
    if not certain_only and first_chunk.startswith(_MAY_HOLD) and not is_document(first_chunk):
        return True

    later_chunks = iter(lambda: member.read(_PIECE), b"")
    return encrypted_marks.count_in_pieces(itertools.chain([first_chunk], later_chunks)) > 0


def _write(member: _Member, directory: str) -> bool:
    """Extract an archive member below a directory. Return False if it is unreadable or its name is unusable."""
    posix_name = member.name.replace("\\", "/")
    parts = [part for part in posix_name.split("/") if part not in ("", ".")]
    if member.reader is None or not parts or ".." in parts or "\0" in member.name:
        return False

    path = os.path.join(directory, *parts)
    try:
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        with open(path, "xb") as file:
            while chunk := member.read(_PIECE):
                file.write(chunk)
    except (FileExistsError, NotADirectoryError):
        return False
    except OSError as error:
        if error.errno == errno.ENAMETOOLONG:
            return False
        unpacked.require_space(directory)
        raise safe_directories.explain_error(error, path) from error
    return True


def _explain(count: int) -> DataUnsupported:
    """Build the error that reports how many members of an archive could not be extracted."""
    plural = "s" if count > 1 else ""
    return DataUnsupported(
        f"{count} file{plural} in the archive could not be extracted (password-protected, a link, or an "
        "invalid name). Unpack it by hand (7z x) and use the directory as the source"
    )
