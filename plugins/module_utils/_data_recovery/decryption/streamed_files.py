# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stream one file of any size into one output file: a mailbox, or an encrypted file that does not fit in memory."""

from __future__ import annotations

import codecs
import os
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import IO

from ..._base.errors import DataDamaged, DataError, DataTooLarge, FileError
from ..._protocol.data_recovery import SourceFacts
from . import compression, encryption_markers, file_kinds, plaintext_guard, streamed_output
from .cms.decryptor import Decryptor
from .item_outcomes import DECRYPTED, KEPT, ItemOutcome, Tally, describe_failure
from .mail import containers, mail_files, mbox
from .streamed_output import FileState, HashingOutput

#: The largest item that is decrypted in memory, which needs several copies of it. Mail servers accept no larger mails.
#: Larger files are streamed by this module.
MAX_IN_MEMORY_SIZE = 128 << 20
#: A compressed mailbox may expand to this many bytes, or to ``_MAX_EXPANSION_RATIO`` times its size if that is more.
_MIN_SIZE_LIMIT = 256 << 20
#: Text is typically compressed by a factor of ten, and hardly ever by a factor of a hundred.
_MAX_EXPANSION_RATIO = 100
_CHUNK_SIZE = 1 << 20


@dataclass(frozen=True)
class FileJob:
    """A file to decrypt as a stream, and its output.

    Attributes:
        kind: A kind from ``file_kinds``, such as ``MBOX`` or ``CMS``.
        record_outcome: Receives the file states of the source and the output, before the output is moved to its final
            path.
        is_own_output: Returns whether an earlier run wrote an output with this file state.
        earlier: The record of that earlier output (``plaintext_guard``).
    """

    src: str
    dest: str
    kind: str
    keys: Sequence[Decryptor]
    check_mode: bool
    record_outcome: Callable[[FileState, FileState], object]
    is_own_output: Callable[[FileState], bool]
    earlier: plaintext_guard.Origin | SourceFacts


def recover(job: FileJob, tally: Tally, progress: Callable[[int], object]) -> bool:
    """Decrypt a mailbox or large file as a stream; return whether its output changed, or would in check mode.

    Args:
        tally: Counts the mails or files that are decrypted, copied unchanged or failed.
        progress: Receives the current position in a mailbox.

    Raises:
        FileError: The source changes while it is read, an unrelated file is at the output path, or the disk is full.
        KeyopsError: See ``mbox.recover``.
    """
    existing_state = streamed_output.read_state_at(job.dest)
    with (
        streamed_output.open_regular_file(job.src) as descriptor,
        streamed_output.create_or_simulate_output(job.dest, job.check_mode) as output,
    ):
        source_state = streamed_output.read_state(descriptor)
        size = source_state["size"]
        if job.kind == file_kinds.MBOX:
            _recover_mailbox(job, descriptor, size, output, tally, progress)
        elif job.kind in file_kinds.CONTAINERS:  # the caller decrypts its content into a directory next to the copy
            output.copy(descriptor, 0, size)
        else:
            _recover_large(job, descriptor, size, output, tally)
        require_unchanged(job.src, source_state, streamed_output.read_state(descriptor))

        if existing_state is not None:
            if output.matches_file(job.dest):
                job.record_outcome(source_state, existing_state)
                return False
            if not job.is_own_output(existing_state):
                raise FileError(f"{job.dest}: it exists with different content; choose another path, or move it away")
            plaintext_guard.require_no_loss(job.dest, job.earlier, tally)

        output_state = output.finish()
        job.record_outcome(source_state, output_state)
        output.publish(replacing=existing_state is not None)
        return True


def require_unchanged(path: str, before: FileState, after: FileState) -> None:
    """Raise FileError if an input's metadata, such as size and modification time, changed while it was read."""
    if before != after:
        raise FileError(f"{path}: it changed while it was read; stop what writes to it and run again")


def _recover_mailbox(
    job: FileJob, descriptor: int, size: int, output: HashingOutput, tally: Tally, progress: Callable[[int], object]
) -> None:
    """Decrypt the mails of an mbox file into the output. A compressed mailbox is compressed again in its format."""
    first_bytes = os.pread(descriptor, 64, 0)
    if mail_files.is_utf16(first_bytes):
        _recover_utf16(job, descriptor, size, output, tally, progress)
        return

    kind = containers.detect_format(first_bytes)
    if kind not in compression.KINDS:
        mbox.recover(descriptor, size, job.keys, output, tally, progress)
        tally.require_complete(size, output.size)
        return

    with _open_temporary_file(job) as decompressed:
        try:
            compressing_output = _CompressingOutput(kind, output)
            _decompress_file(kind, descriptor, size, decompressed)
        except DataError as error:
            _copy_as_failed(descriptor, size, output, tally, error)
            return
        decompressed_size = decompressed.tell()
        mbox.recover(decompressed.fileno(), decompressed_size, job.keys, compressing_output, tally, progress)
        compressing_output.close()
        tally.require_complete(decompressed_size, compressing_output.size)


def _recover_utf16(
    job: FileJob, descriptor: int, size: int, output: HashingOutput, tally: Tally, progress: Callable[[int], object]
) -> None:
    """Decrypt a UTF-16 mbox file into a UTF-8 output, or copy it unchanged if no mail in it is decrypted.

    The output cannot be UTF-16, because a decrypted mail may be text in any encoding.
    """
    with _open_temporary_file(job) as converted:
        try:
            _convert_to_utf8(descriptor, size, converted)
        except DataError as error:
            _copy_as_failed(descriptor, size, output, tally, error)
            return
        converted_size = converted.tell()
        mbox.recover(converted.fileno(), converted_size, job.keys, output, tally, progress)
        tally.require_complete(converted_size, output.size)

    if not tally.key_ids:
        output.restart()
        output.copy(descriptor, 0, size)


def _open_temporary_file(job: FileJob) -> IO[bytes]:
    """Open an anonymous temporary file in the output's directory, or in the system's if that does not exist yet."""
    directory = os.path.dirname(job.dest)
    if not os.path.isdir(directory):  # in check mode
        return tempfile.TemporaryFile()
    return tempfile.TemporaryFile(dir=directory)


def _recover_large(job: FileJob, descriptor: int, size: int, output: HashingOutput, tally: Tally) -> None:
    """Decrypt a large CMS file into ``output`` as a stream, or copy any other large file unchanged.

    ``tally`` counts the result. A copied file counts as failed if it may be encrypted.
    """
    # Imported lazily, because mailboxes need none of these.
    from . import archives
    from .cms import large_messages
    from .efs import disk_image

    try:
        if job.kind == file_kinds.CMS:
            key = large_messages.decrypt(descriptor, size, job.keys, output)
            tally.add(ItemOutcome("", DECRYPTED, key_ids=(key.key_id,)), size, output.size)
            return

        first_bytes = os.pread(descriptor, 64, 0)
        containers.reject_unsupported(containers.detect_format(first_bytes))
        archives.reject_unsupported(first_bytes)
        disk_image.reject_windows_image(descriptor, job.src)
        if encryption_markers.count_in_file(descriptor, 0, size):
            raise DataTooLarge(f"it is larger than {MAX_IN_MEMORY_SIZE >> 20} MiB and has encrypted content")
        output.copy(descriptor, 0, size)
        tally.add(ItemOutcome("", KEPT), size, output.size)
    except DataError as error:
        _copy_as_failed(descriptor, size, output, tally, error)


def _copy_as_failed(descriptor: int, size: int, output: HashingOutput, tally: Tally, error: DataError) -> None:
    """Replace the partly written output with a copy of the open input file, and count a failure in ``tally``."""
    output.restart()
    output.copy(descriptor, 0, size)
    tally.add(describe_failure(error), size, output.size)


class _CompressingOutput(HashingOutput):
    """An output that compresses its content into another output. Its ``size`` counts the uncompressed bytes."""

    def __init__(self, kind: str, output: HashingOutput) -> None:
        """Compress into ``output``; ``kind`` names the compression format, such as gzip."""
        super().__init__()
        self._compressor = compression.create_compressor(kind)
        self._output = output

    def write(self, content: bytes | memoryview) -> None:
        """Compress bytes and append them to the underlying output."""
        super().write(content)
        self._output.write(self._compressor.compress(content))

    def close(self) -> None:
        """Write the bytes that the compressor has buffered."""
        self._output.write(self._compressor.flush())


def _decompress_file(kind: str, descriptor: int, size: int, target: IO[bytes]) -> None:
    """Decompress an open file of ``size`` bytes into the file ``target``.

    Raises:
        DataDamaged: The file is truncated or altered.
        DataTooLarge: The content expands far more than mail can, so it is a decompression bomb.
    """
    size_limit = max(_MIN_SIZE_LIMIT, _MAX_EXPANSION_RATIO * size)
    with os.fdopen(os.dup(descriptor), "rb") as source, compression.open_reader(kind, source) as reader:
        while chunk := compression.read_up_to(reader, _CHUNK_SIZE):
            target.write(chunk)
            if target.tell() > size_limit:
                raise DataTooLarge("the decompressed data exceeds the size limit: decompress it by hand")
        target.flush()


def _convert_to_utf8(descriptor: int, size: int, target: IO[bytes]) -> None:
    """Convert an open UTF-16 file to UTF-8, and write the result to the file ``target``.

    Raises:
        DataDamaged: The file ends within a character.
    """
    decoder = codecs.getincrementaldecoder("utf-16")("surrogatepass")
    try:
        for offset in range(0, size, _CHUNK_SIZE):
            chunk = os.pread(descriptor, min(_CHUNK_SIZE, size - offset), offset)
            is_last = offset + _CHUNK_SIZE >= size
            text = decoder.decode(chunk, is_last)
            target.write(text.encode("utf-8", "surrogatepass"))
    except UnicodeDecodeError as error:
        raise DataDamaged("the UTF-16 text is truncated or altered") from error
    target.flush()
