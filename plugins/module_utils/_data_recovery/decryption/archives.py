# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search ZIP and tar archives, compressed or not, for encrypted content, and extract their files.

- An office document is also a ZIP file, but it counts as one file and not as an archive.
- Only regular files are extracted, and only below the given directory, whatever names the archive gives them. The other
  members (password-protected files, links, and names that lead elsewhere) are counted.
- No more is extracted than is plausible for compressed mail and files (``_MAX_EXPANSION_RATIO``).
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

from ..._base.errors import DataDamaged, DataTooLarge, DataUnsupported
from ..._base.fs import safe_directories
from . import compression, encryption_markers, extracted_files
from .archive_detection import ZIP_MAGIC, is_document

#: The magic numbers of 7z and RAR.
_UNSUPPORTED_MAGICS = (b"7z\xbc\xaf\x27\x1c", b"Rar!\x1a\x07")
#: The magic numbers of formats that can hide encrypted content from a search: ZIP, Outlook data files, and compression.
_OPAQUE_MAGICS = (ZIP_MAGIC, b"!BDN", *compression.KIND_BY_MAGIC)
#: An archive may expand to this many bytes, or to ``_MAX_EXPANSION_RATIO`` times its size if that is more.
_MIN_SIZE_LIMIT = 1 << 30
_MAX_EXPANSION_RATIO = 100
_MAX_FILES = 1_000_000
_CHUNK_SIZE = 1 << 20
#: The exceptions that the archive readers raise for truncated or altered content; gzip and bzip2 raise OSError.
_READ_ERRORS = (
    OSError,
    EOFError,
    ValueError,
    RuntimeError,
    zipfile.BadZipFile,
    tarfile.TarError,
    zlib.error,
    lzma.LZMAError,
)
_DAMAGED_MESSAGE = "the archive is truncated or altered"


def reject_unsupported(first_bytes: bytes) -> None:
    """Raise DataUnsupported if these bytes are the start of a 7z or RAR archive."""
    if first_bytes.startswith(_UNSUPPORTED_MAGICS):
        raise DataUnsupported(
            "it is an unsupported archive (.7z or .rar): unpack it (7z x) and use the directory as the source"
        )


def has_encrypted_content(archive_file: Any, certain_only: bool = True) -> bool:
    """Return whether a ZIP or tar archive has encrypted content, or a member that cannot be read.

    Args:
        archive_file: The open archive, positioned at its start.
        certain_only: If false, a nested archive or compressed file also counts, because it may hide encrypted content.

    Raises:
        DataDamaged: The archive cannot be read.
        DataTooLarge: The archive is a decompression bomb.
        DataUnsupported: The archive uses an unsupported compression method.
    """
    return any(_is_encrypted(member, certain_only) for member in _read_members(archive_file))


@contextlib.contextmanager
def unpack(archive_file: Any, parent: str | None) -> Iterator[extracted_files.ExtractedFiles | None]:
    """Extract a ZIP or tar archive into a temporary directory, and yield that with any error about skipped files.

    Yield None, without extracting anything, if a scan shows that the archive has no encrypted content.

    Args:
        archive_file: The open ZIP or tar archive, positioned at its start.
        parent: The directory in which to create the temporary directory, or None for the system's default.

    Raises:
        DataDamaged, DataTooLarge, DataUnsupported: The archive is unreadable, is a decompression bomb, or uses an
            unsupported compression method.
        FileError: The disk is full.
    """
    if not has_encrypted_content(archive_file, certain_only=False):
        yield None
        return

    archive_file.seek(0)
    with extracted_files.create_temporary_directory(parent) as directory:
        skipped_count = 0
        for member in _read_members(archive_file):
            was_extracted = _extract_member(member, directory)
            if not was_extracted:
                skipped_count += 1
        problem = _build_skipped_error(skipped_count) if skipped_count else None
        yield extracted_files.ExtractedFiles(directory, problem)


@dataclass
class _ExtractionBudget:
    """The number of bytes that may still be read from all members of one archive."""

    remaining: int


class _Member:
    """A member of an archive. Its ``reader`` is None if it is password-protected or not a regular file."""

    def __init__(self, name: str, reader: Any, budget: _ExtractionBudget) -> None:
        """Wrap the reader of a ZIP or tar member. ``budget`` limits the bytes read from all members together."""
        self.name = name
        self.reader = reader
        self._budget = budget

    def read(self, size: int) -> bytes:
        """Read up to ``size`` bytes of the member, and raise DataTooLarge if the archive exceeds its size limit."""
        try:
            chunk = bytes(self.reader.read(size))
        except _READ_ERRORS as error:
            raise DataDamaged(_DAMAGED_MESSAGE) from error

        self._budget.remaining -= len(chunk)
        if self._budget.remaining < 0:
            raise DataTooLarge("the archive's compression ratio exceeds the limit: unpack it by hand")
        return chunk


def _read_members(archive_file: Any) -> Iterator[_Member]:
    """Yield the members of a ZIP or tar archive, except directories, and enforce the limits on number and size."""
    archive_size = os.fstat(archive_file.fileno()).st_size
    budget = _ExtractionBudget(max(_MIN_SIZE_LIMIT, _MAX_EXPANSION_RATIO * archive_size))
    first_bytes = archive_file.read(16)
    archive_file.seek(0)

    try:
        if first_bytes.startswith(ZIP_MAGIC):
            members = _read_zip(archive_file)
        else:
            members = _read_tar(archive_file, _detect_compression(first_bytes))
        for number, (name, reader) in enumerate(members):
            if number > _MAX_FILES:
                raise DataTooLarge("the archive contains too many files")
            yield _Member(name, reader, budget)
    except NotImplementedError as error:
        raise DataUnsupported(
            "the archive uses an unsupported compression method, as Windows does for large files: unpack it (7z x) "
            "and use the directory as the source"
        ) from error
    except _READ_ERRORS as error:
        raise DataDamaged(_DAMAGED_MESSAGE) from error


def _detect_compression(first_bytes: bytes) -> str:
    """Return the compression format of a file that starts with these bytes, or an empty string if it has none."""
    for magic, kind in compression.KIND_BY_MAGIC.items():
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
        stream_context = compression.open_reader(compression_kind, archive_file)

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
    first_chunk = member.read(_CHUNK_SIZE)
    if not certain_only and first_chunk.startswith(_OPAQUE_MAGICS) and not is_document(first_chunk):
        return True

    later_chunks = iter(lambda: member.read(_CHUNK_SIZE), b"")
    return encryption_markers.count_in_chunks(itertools.chain([first_chunk], later_chunks)) > 0


def _extract_member(member: _Member, directory: str) -> bool:
    """Extract an archive member below a directory. Return False if it is unreadable or its name is unusable."""
    posix_name = member.name.replace("\\", "/")
    parts = [part for part in posix_name.split("/") if part not in ("", ".")]
    if member.reader is None or not parts or ".." in parts or "\0" in member.name:
        return False

    path = os.path.join(directory, *parts)
    try:
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        with open(path, "xb") as file:
            while chunk := member.read(_CHUNK_SIZE):
                file.write(chunk)
    except (FileExistsError, NotADirectoryError):
        return False
    except OSError as error:
        if error.errno == errno.ENAMETOOLONG:
            return False
        extracted_files.require_space(directory)
        raise safe_directories.explain_error(error, path) from error
    return True


def _build_skipped_error(count: int) -> DataUnsupported:
    """Build the error that reports how many members of an archive could not be extracted."""
    plural = "s" if count > 1 else ""
    return DataUnsupported(
        f"{count} file{plural} in the archive could not be extracted (password-protected, a link, or an "
        "invalid name). Unpack it by hand (7z x) and use the directory as the source"
    )
