# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One file made of another in one go, whatever its size: a mailbox, or an encrypted file that memory does not hold."""

from __future__ import annotations

import codecs
import os
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import IO, Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    compression,
    encrypted_marks,
    file_kinds,
    kept_plaintext,
    streamed_output,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import (
    DECRYPTED,
    KEPT,
    Item,
    Tally,
    describe_failure,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import containers, mail_files, mbox
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataError,
    DataTooLarge,
    FileError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import SourceFacts

#: Mail servers take no larger mails; several copies of one item are in memory at once. What is larger is done here.
LARGEST = 128 << 20
#: Text becomes ten times smaller, and hardly ever a hundred times.
_MOST_UNPACKED, _MOST_TIMES = 256 << 20, 100
_PIECE = 1 << 20


@dataclass(frozen=True)
class WholeFile:
    """What is made of what.

    Attributes:
        kind: ``file_kinds.MBOX``, ``CMS`` or another.
        keep: gets the states of source and output before the output gets its name.
        is_ours: whether an output of this state was made here.
        earlier: what is recorded about that output (``kept_plaintext``).
    """

    src: str
    dest: str
    kind: str
    keys: Sequence[Decryptor]
    check_mode: bool
    keep: Callable[[FileState, FileState], object]
    is_ours: Callable[[FileState], bool]
    earlier: kept_plaintext.Origin | SourceFacts


def recover(job: WholeFile, tally: Tally, progress: Callable[[int], object]) -> bool:
    """Decrypt the file; whether the output was written, or would be.

    Raises:
        FileError: it changes while it is read, the output is somebody else's, or the disk is full.
        KeyopsError: as ``mbox.recover``.
    """
    existing = streamed_output.read_state_at(job.dest)
    with streamed_output.opened(job.src) as file, streamed_output.written_or_not(job.dest, job.check_mode) as output:
        before = streamed_output.state_of(file)
        if job.kind == file_kinds.MBOX:
            _recover_mailbox(job, file, before["size"], output, tally, progress)
        elif job.kind in file_kinds.CONTAINERS:  # what is in it comes out beside it
            output.copy(file, 0, before["size"])
        else:
            _recover_large(job, file, before["size"], output, tally)
        require_unchanged(job.src, before, streamed_output.state_of(file))
        if existing is not None and output.is_at(job.dest):
            job.keep(before, existing)
            return False
        if existing is not None and not job.is_ours(existing):
            raise FileError(f"{job.dest}: it exists with different content; choose another path, or move it away")
        if existing is not None:
            kept_plaintext.require_no_loss(job.dest, job.earlier, tally)
        job.keep(before, output.finish())
        output.name(replacing=existing is not None)
        return True


def require_unchanged(path: str, before: FileState, after: FileState) -> None:
    """Raise FileError unless a source is after the work as it was before."""
    if before != after:
        raise FileError(f"{path}: it changed while it was read; stop what writes to it and run again")


def _recover_mailbox(
    job: WholeFile, file: int, size: int, output: Any, tally: Tally, progress: Callable[[int], object]
) -> None:
    begin = os.pread(file, 64, 0)
    if mail_files.begins_utf16(begin):
        _recover_utf16(job, file, size, output, tally, progress)
        return
    kind = containers.recognise(begin)
    if kind not in compression.KINDS:
        mbox.recover(file, size, job.keys, output, tally, progress)
        tally.require_complete(size, output.size)
        return
    with _open_scratch(job) as plain:
        try:
            packed = _Packed(kind, output)
            _unpack(kind, file, size, plain)
        except DataError as error:
            _copy(file, size, output, tally, error)
            return
        plain_size = plain.tell()
        mbox.recover(plain.fileno(), plain_size, job.keys, packed, tally, progress)
        packed.close()
        tally.require_complete(plain_size, packed.size)


def _recover_utf16(
    job: WholeFile, file: int, size: int, output: Any, tally: Tally, progress: Callable[[int], object]
) -> None:
    """What is decrypted may be text in any encoding, so the mailbox comes out in UTF-8; as it was, if nothing is."""
    with _open_scratch(job) as plain:
        try:
            _write_utf8(file, size, plain)
        except DataError as error:
            _copy(file, size, output, tally, error)
            return
        plain_size = plain.tell()
        mbox.recover(plain.fileno(), plain_size, job.keys, output, tally, progress)
        tally.require_complete(plain_size, output.size)
    if not tally.key_ids:
        output.restart()
        output.copy(file, 0, size)


def _open_scratch(job: WholeFile) -> IO[bytes]:
    """A file without a name, where the output will be; in check mode there may be no such folder yet."""
    folder = os.path.dirname(job.dest)
    return tempfile.TemporaryFile(dir=folder if os.path.isdir(folder) else None)


def _recover_large(job: WholeFile, file: int, size: int, output: Any, tally: Tally) -> None:
    """A file that is decrypted as it is read."""
    # Not at the top: mailboxes need none of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data import archives
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import large_messages
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import disk_image

    try:
        if job.kind != file_kinds.CMS:
            containers.refuse(containers.recognise(os.pread(file, 64, 0)))
            archives.require_read(os.pread(file, 64, 0))
            disk_image.require_no_windows(file, job.src)
            if encrypted_marks.count_in_file(file, 0, size):
                raise DataTooLarge(f"it is larger than {LARGEST >> 20} MiB and has encrypted content")
            output.copy(file, 0, size)
            tally.add(Item("", KEPT), size, output.size)
            return
        key = large_messages.decrypt(file, size, job.keys, output)
        tally.add(Item("", DECRYPTED, key_ids=(key.key_id,)), size, output.size)
    except DataError as error:
        _copy(file, size, output, tally, error)


def _copy(file: int, size: int, output: Any, tally: Tally, error: DataError) -> None:
    """What is not decrypted is in the output as it was."""
    output.restart()
    output.copy(file, 0, size)
    tally.add(describe_failure(error), size, output.size)


class _Packed(streamed_output.Nowhere):
    """An output that compresses what it gets."""

    def __init__(self, kind: str, output: Any) -> None:
        super().__init__()
        self._packer = compression.begin_compression(kind)
        self._output = output

    def write(self, content: bytes | memoryview) -> None:
        super().write(content)
        self._output.write(self._packer.compress(content))

    def close(self) -> None:
        """Write what the compression has held back."""
        self._output.write(self._packer.flush())


def _unpack(kind: str, file: int, size: int, plain: IO[bytes]) -> None:
    """Write what a file holds compressed.

    Raises:
        DataDamaged: it is cut off or altered.
        DataTooLarge: it is far larger than mail can be: a bomb.
    """
    with os.fdopen(os.dup(file), "rb") as source, compression.opened(kind, source) as reader:
        while piece := compression.read_exactly(reader, _PIECE):
            plain.write(piece)
            if plain.tell() > max(_MOST_UNPACKED, _MOST_TIMES * size):
                raise DataTooLarge("the decompressed data exceeds the size limit: decompress it by hand")
        plain.flush()


def _write_utf8(file: int, size: int, plain: IO[bytes]) -> None:
    """Write what a file holds in UTF-16.

    Raises:
        DataDamaged: it ends within a character.
    """
    decoder = codecs.getincrementaldecoder("utf-16")("surrogatepass")
    try:
        for place in range(0, size, _PIECE):
            piece = os.pread(file, min(_PIECE, size - place), place)
            plain.write(decoder.decode(piece, place + _PIECE >= size).encode("utf-8", "surrogatepass"))
    except UnicodeDecodeError as error:
        raise DataDamaged("the UTF-16 text is truncated or altered") from error
    plain.flush()
