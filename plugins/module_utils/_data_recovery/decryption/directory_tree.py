# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the mails, mailboxes and encrypted files of a directory tree into another directory, under the same names.

- A file's content determines its kind. A file that is neither mail nor encrypted is copied, so the output is complete.
- ``contract.pdf.p7m`` becomes ``contract.pdf``, unless the source also has a file with that name.
- An archive (.zip, .tar) or Outlook data file (.pst) is copied unchanged. If it has encrypted content, its files are
  also decrypted into a directory next to the copy.
- Small files are processed in batches on all cores. Mailboxes and large files follow one by one, each on all cores.
- A file is never replaced unless an earlier run wrote it, which ``efs_outputs.OutputJournal`` records. No link is
  followed.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any

from ..._base import process_pool
from ..._base.errors import DataUnsupported, FileError, KeyopsError, NotEncrypted
from ..._base.fs import safe_files
from . import archives, encryption_markers, file_kinds, plaintext_guard, streamed_files, streamed_output
from .cms.decryptor import Decryptor
from .directory_contents import File, list_files
from .directory_outputs import DirectoryJob, FileResult, write_outputs
from .efs import disk_image
from .efs.efs_outputs import OutputJournal
from .extracted_files import ExtractedFiles
from .item_outcomes import FAILED, KEPT, FileTally, ItemOutcome, Tally, describe_failure
from .mail import containers, mail_files, single_messages
from .streamed_output import FileState

_ENCRYPTED_SUFFIXES = (".p7m", ".p7")
#: By kind of container, the suffix that turns its name into the name of the directory for its content.
_CONTENT_SUFFIXES = {file_kinds.OUTLOOK: ".mails", file_kinds.ARCHIVE: ".files"}


def recover(
    job: DirectoryJob, tally: Tally, progress: Callable[[int], object], files: list[File] | None = None
) -> tuple[bool, set[str]]:
    """Decrypt the files below ``job.src`` into ``job.dest``, and copy those that are not encrypted.

    Args:
        tally: Receives the outcome for every message and file.
        progress: Called with the number of bytes processed so far.
        files: The files to decrypt; all files by default.

    Returns:
        Whether any output changed or would change, and the output paths.

    Raises:
        FileError: A directory cannot be used, or an output was removed during the run.
        HostError: A worker process failed, or the outcomes do not account for every byte of the input.
    """
    if files is None:
        files = list(list_files(job.src))
    source_paths = {file.path for file in files}
    recover_batch = functools.partial(_recover_batch, job, source_paths)
    process_count = process_pool.count_processes_for(job.keys)

    changed = False
    outputs: set[str] = set()
    deferred = []
    processed_bytes = 0
    for results in process_pool.map_in_order(recover_batch, process_pool.split_into_batches(files), process_count):
        for result in results:
            processed_bytes += result.file.size
            if result.deferred_kind:
                deferred.append(result)
                continue
            tally.add(result.item, result.file.size)
            changed |= result.changed
            if result.dest:
                outputs.add(result.dest)
        progress(processed_bytes)

    for result in deferred:
        changed |= _recover_streamed(job, result, tally, progress)
        outputs.add(result.dest)
        if result.deferred_kind in file_kinds.CONTAINERS:
            members_changed, member_outputs = _recover_container(job, result, tally, progress)
            changed |= members_changed
            outputs |= member_outputs

    missing = []
    if not job.check_mode:
        missing = [path for path in outputs if not os.path.lexists(path)]
    tally.require_complete(sum(file.size for file in files))
    if missing:
        raise FileError(f"{missing[0]}: it was removed during the run; run again")
    return changed, outputs


def list_outputs(dest: str, journal_path: str) -> set[str]:
    """Return the paths of the files below ``dest`` that earlier decryption runs wrote, and that are unmodified.

    ``journal_path`` is the file in which those runs listed what they wrote.
    """
    journal = OutputJournal(journal_path, {}, check_mode=True)
    outputs = set()
    for file in list_files(dest):
        path = os.path.join(dest, file.path)
        state = streamed_output.read_state_at(path) or {}
        if journal.is_unmodified_output(path, state):
            outputs.add(path)
    return outputs


def _recover_batch(job: DirectoryJob, source_paths: set[str], batch: list[File]) -> list[FileResult]:
    """Decrypt a batch of a directory's files, write their outputs, and return the result for each file.

    ``source_paths`` has the relative paths of all input files, which a renamed output must not collide with.
    """
    results = [_recover_file(job, source_paths, file) for file in batch]
    return write_outputs(job, results)


def _recover_file(job: DirectoryJob, source_paths: set[str], file: File) -> FileResult:
    """Decrypt one file of a directory in memory, and choose its output path, without writing anything.

    For a mailbox, a ZIP or tar archive, an Outlook data file or a large file, only the format is detected, so that it
    can be processed later.

    Args:
        source_paths: The relative paths of all source files, which a renamed output must not collide with.
    """
    src = os.path.join(job.root, file.path)
    dest = os.path.join(job.dest, file.path)
    if not file.is_regular:
        item = ItemOutcome(
            file.path, FAILED, "DataUnsupported", "it is a link or not a regular file, and was not copied"
        )
        return FileResult(file, item, "")

    try:
        kind = _detect_file_kind(src, file)
        is_large = file.size > mail_files.MAX_SIZE
        if kind == file_kinds.CMS and not is_large:
            dest = os.path.join(job.dest, _strip_encrypted_suffix(file.path, source_paths))
        if kind == file_kinds.MBOX or kind in file_kinds.CONTAINERS or is_large:
            return FileResult(file, ItemOutcome(file.path, KEPT), dest, deferred_kind=kind or file_kinds.OTHER)
        data = safe_files.read_file(src, mail_files.MAX_SIZE)
    except KeyopsError as error:
        return FileResult(file, describe_failure(error, file.path), "")

    item, content = _decrypt_content(src, data, kind, job.keys)
    item = replace(item, name=file.path)
    if containers.detect_format(data) == containers.OUTLOOK_MESSAGE:
        dest += ".eml"  # a decrypted .msg file is a MIME message

    if item.status == FAILED:
        earlier_item = plaintext_guard.find_earlier_success(job.journal.read_origin(dest), item, data)
        if earlier_item:
            return FileResult(file, earlier_item, dest, is_written=True)
    if content is None:
        return FileResult(file, item, os.path.join(job.dest, file.path), data, data)
    return FileResult(file, item, dest, content, data)


def _detect_file_kind(src: str, file: File) -> str:
    """Return a file's format, such as ``mbox`` or ``cms``, from its first bytes or its suffix; "" if it is unknown."""
    with streamed_output.open_regular_file(src) as descriptor:
        first_bytes = os.pread(descriptor, file_kinds.DETECTION_SIZE, 0)
    kind = file_kinds.detect_kind(first_bytes)
    if not kind and first_bytes and file.path.lower().endswith(_ENCRYPTED_SUFFIXES):
        return file_kinds.CMS
    return kind


def _decrypt_content(src: str, data: bytes, kind: str, keys: Sequence[Decryptor]) -> tuple[ItemOutcome, bytes | None]:
    """Decrypt ``data``, the content of the file ``src``, and return its report entry and its plaintext.

    The plaintext is None if the file is to be copied unchanged. ``kind`` is the detected format, such as ``cms``, or ""
    if it is unknown. A file of unknown format is reported as failed if it has encrypted content, or is an unsupported
    archive or a Windows disk image.
    """
    if kind:
        item, content = single_messages.decrypt(data, kind, keys)
        if item.reason == NotEncrypted.__name__:  # such as a signature, which the operator never declared as encrypted
            return ItemOutcome("", KEPT), None
        return item, content

    try:
        archives.reject_unsupported(data)
        with streamed_output.open_regular_file(src) as descriptor:
            disk_image.reject_windows_image(descriptor, src)
    except DataUnsupported as error:
        return describe_failure(error), None

    leftover = encryption_markers.find_remaining_ciphertext(data)
    if leftover:
        return describe_failure(leftover), None
    return ItemOutcome("", KEPT), None


def _strip_encrypted_suffix(path: str, source_paths: set[str]) -> str:
    """Return the path without its suffix .p7m or .p7, if another suffix remains and no source file has that path."""
    for suffix in _ENCRYPTED_SUFFIXES:
        if not path.lower().endswith(suffix):
            continue
        shortened = path[: -len(suffix)]
        _stem, inner_suffix = os.path.splitext(shortened)
        if inner_suffix and shortened not in source_paths:
            return shortened
    return path


def _recover_streamed(job: DirectoryJob, result: FileResult, tally: Tally, progress: Callable[[int], object]) -> bool:
    """Decrypt or copy a mailbox, archive, Outlook data file or large file without loading it into memory.

    ``result`` names the file, its format and its destination; ``tally`` receives the outcomes. Return whether the
    output changed or would change.
    """
    file_tally = FileTally(tally, result.file.path)

    def record_output(_source_state: FileState, output_state: FileState) -> None:
        """Record a written file's size, time and inode, and how many messages each key decrypted, for later runs."""
        job.journal.record_output(result.dest, output_state, {"key_ids": file_tally.key_ids})

    file_job = streamed_files.FileJob(
        os.path.join(job.root, result.file.path),
        result.dest,
        result.deferred_kind,
        job.keys,
        job.check_mode,
        record_output,
        functools.partial(job.journal.is_unmodified_output, result.dest),
        job.journal.read_origin(result.dest),
    )
    tally.bytes_read += result.file.size
    try:
        return streamed_files.recover(file_job, file_tally, progress)
    except KeyopsError as error:
        tally.add(describe_failure(error, result.file.path))
        return False


def _recover_container(
    job: DirectoryJob, result: FileResult, tally: Tally, progress: Callable[[int], object]
) -> tuple[bool, set[str]]:
    """Extract a ZIP or tar archive or an Outlook .pst file, and decrypt its files into a new output directory.

    ``result`` has the archive's path, format and destination; the directory is that destination plus ``.files`` or
    ``.mails``. ``tally`` counts the successes and failures, and ``progress`` is called with the bytes processed.

    Returns:
        Whether any output changed or would change, and the output paths.
    """
    name = result.file.path
    temporary_parent = None if job.check_mode else os.path.dirname(result.dest)
    try:
        with (
            streamed_output.open_regular_file(os.path.join(job.root, name)) as descriptor,
            os.fdopen(os.dup(descriptor), "rb") as container,
            _get_unpacker(result.deferred_kind)(container, temporary_parent) as extracted,
        ):
            if extracted is None:
                tally.add(ItemOutcome(name, KEPT))
                return False, set()

            inner_job = replace(
                job, src=extracted.directory, dest=result.dest + _CONTENT_SUFFIXES[result.deferred_kind]
            )
            changed, outputs = recover(inner_job, FileTally(tally, name), progress)
            if extracted.problem:
                tally.add(describe_failure(extracted.problem, name))
            return changed, outputs
    except KeyopsError as error:
        tally.add(describe_failure(error, name))
        return False, set()


def _get_unpacker(kind: str) -> Callable[[Any, str | None], AbstractContextManager[ExtractedFiles | None]]:
    """Return the function that extracts this kind of container: an archive or an Outlook data file."""
    # Imported lazily, because it is rarely needed.
    from .outlook import mails

    if kind == file_kinds.ARCHIVE:
        return archives.unpack
    return mails.unpack
