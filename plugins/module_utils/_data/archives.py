# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archives of files (.zip, .tar, compressed or not): whether something in them is encrypted, and their files.

- A document of an office program is a .zip, too, and is none here: it is one file for its reader.
- Only regular files come out, below the folder that is given, whatever an archive calls them. Those that do not (under
  a password, links, names that lead elsewhere) are counted.
- No more comes out than mail and files are worth when they are compressed (``_MOST_TIMES``).
"""

from __future__ import annotations

import contextlib
import errno
import lzma
import os
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import compression, encrypted_marks, unpacked
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.archive_marks import ZIP, is_document
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataTooLarge, DataUnsupported
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories

_NOT_READ = (b"7z\xbc\xaf\x27\x1c", b"Rar!\x1a\x07")
#: These may hold what nobody sees from outside.
_MAY_HOLD = (ZIP, b"!BDN", *compression.BEGINNINGS)
_LEAST_UNPACKED = 1 << 30
_MOST_TIMES = 100
_MOST_FILES = 1_000_000
_PIECE = 1 << 20
#: What the readers of archives raise for content that is cut off or altered; gzip and bzip2 do so with an OSError.
_DAMAGES = (
    *(OSError, EOFError, ValueError, RuntimeError),
    *(zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError),
)
_DAMAGED = "the archive is truncated or altered"


def require_read(begin: bytes) -> None:
    """Raise DataUnsupported for a file that begins as an archive that nobody here looks into."""
    if begin.startswith(_NOT_READ):
        raise DataUnsupported(
            "it is an unsupported archive (.7z or .rar): unpack it (7z x) and use the directory as the source"
        )


def has_encrypted(content: Any, surely: bool = True) -> bool:
    """Whether something in an archive is encrypted.

    Args:
        content: a file, open at its beginning.
        surely: archives and the like in it, which nobody sees through from outside, do not count.

    Raises:
        DataDamaged, DataTooLarge: it cannot be read; it is a bomb.
        DataUnsupported: it is packed in a way that is not read here.
    """
    return any(_is_encrypted(member, surely) for member in _read_members(content))


@contextlib.contextmanager
def unpack(content: Any, beside: str | None) -> Iterator[unpacked.Unpacked | None]:
    """The files of an archive, as long as the context lasts; None when nothing in it is encrypted.

    Args:
        content: the file, open at its beginning.
        beside: as of ``unpacked.hidden_folder``.

    Raises:
        DataDamaged, DataTooLarge, DataUnsupported: as of ``has_encrypted``.
        FileError: the disk is full.
    """
    if not has_encrypted(content, surely=False):
        yield None
        return
    content.seek(0)
    with unpacked.hidden_folder(beside) as folder:
        left_out = sum(not _write(member, folder) for member in _read_members(content))
        yield unpacked.Unpacked(folder, _explain(left_out) if left_out else None)


class _Member:
    """One file of an archive: its name, and an open reader; None when it does not come out."""

    def __init__(self, name: str, reader: Any, left: list[int]) -> None:
        self.name = name
        self.reader = reader
        self._left = left

    def read(self, size: int) -> bytes:
        try:
            piece = bytes(self.reader.read(size))
        except _DAMAGES as error:
            raise DataDamaged(_DAMAGED) from error
        self._left[0] -= len(piece)
        if self._left[0] < 0:
            raise DataTooLarge("the archive's compression ratio exceeds the limit: unpack it by hand")
        return piece


def _read_members(content: Any) -> Iterator[_Member]:
    left = [max(_LEAST_UNPACKED, _MOST_TIMES * os.fstat(content.fileno()).st_size)]
    begin = content.read(16)
    content.seek(0)
    packed = next((kind for mark, kind in compression.BEGINNINGS.items() if begin.startswith(mark)), "")
    try:
        members = _read_zip(content) if begin.startswith(ZIP) else _read_tar(content, packed)
        for number, (name, reader) in enumerate(members):
            if number > _MOST_FILES:
                raise DataTooLarge("the archive contains too many files")
            yield _Member(name, reader, left)
    except NotImplementedError as error:
        raise DataUnsupported(
            "the archive uses an unsupported compression method, as Windows does for large files: unpack it (7z x) "
            "and use the directory as the source"
        ) from error
    except _DAMAGES as error:
        raise DataDamaged(_DAMAGED) from error


def _read_zip(content: Any) -> Iterator[tuple[str, Any]]:
    with zipfile.ZipFile(content) as archive:
        for about in archive.infolist():
            if about.is_dir():
                continue
            if about.flag_bits & 1:  # under a password
                yield about.filename, None
                continue
            with archive.open(about) as reader:
                yield about.filename, reader


def _read_tar(content: Any, packed: str) -> Iterator[tuple[str, Any]]:
    with (
        compression.opened(packed, content) if packed else contextlib.nullcontext(content) as plain,
        tarfile.open(fileobj=plain, mode="r|") as archive,
    ):
        for about in archive:
            if not about.isdir():
                yield about.name, archive.extractfile(about) if about.isreg() else None


def _is_encrypted(member: _Member, surely: bool) -> bool:
    if member.reader is None:
        return True
    first = member.read(_PIECE)
    if not surely and first.startswith(_MAY_HOLD) and not is_document(first):
        return True
    rest = iter(lambda: member.read(_PIECE), b"")
    return encrypted_marks.count_in_pieces(piece for pieces in ((first,), rest) for piece in pieces) > 0


def _write(member: _Member, folder: str) -> bool:
    """Whether the file came out."""
    parts = [part for part in member.name.replace("\\", "/").split("/") if part not in ("", ".")]
    if member.reader is None or not parts or ".." in parts or "\0" in member.name:
        return False
    path = os.path.join(folder, *parts)
    try:
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        with open(path, "xb") as file:
            while piece := member.read(_PIECE):
                file.write(piece)
    except (FileExistsError, NotADirectoryError):
        return False
    except OSError as error:
        if error.errno == errno.ENAMETOOLONG:
            return False
        unpacked.require_space(folder)
        raise safe_directories.explain_error(error, path) from error
    return True


def _explain(count: int) -> DataUnsupported:
    return DataUnsupported(
        f"{count} file{'s' * (count > 1)} in the archive could not be extracted (password-protected, a link, or an "
        "invalid name). Unpack it by hand (7z x) and use the directory as the source"
    )
