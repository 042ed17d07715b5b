# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the outputs of a directory's small files in batches. Unrelated files and plaintext are never overwritten."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import FileError, KeyopsError
from ..._base.fs import safe_directories, safe_files
from . import plaintext_guard, streamed_output
from .cms.decryptor import Decryptor
from .directory_contents import File, find_root
from .efs.efs_outputs import OutputJournal
from .item_outcomes import ItemOutcome, describe_failure


@dataclass(frozen=True)
class DirectoryJob:
    """A directory to decrypt, with everything that the worker processes need.

    Attributes:
        journal: The journal of the outputs that this run and earlier runs have written.
    """

    src: str
    dest: str
    keys: Sequence[Decryptor]
    check_mode: bool
    journal: OutputJournal

    @property
    def root(self) -> str:
        """The directory to which input file paths are relative: ``src``, or its parent if ``src`` is a file."""
        return find_root(self.src)


@dataclass(frozen=True)
class FileResult:
    """The outcome for one file of a directory.

    Attributes:
        dest: The output path; empty if the file has no output.
        content: The content of the output.
        source_content: The content of the source file.
        deferred_kind: The file's kind if it still has to be processed on its own: a mailbox, a container or a large
            file.
        changed: Whether the output was written, or would be in check mode.
        is_written: Whether an earlier run has decrypted the file, and its output is to be kept.
    """

    file: File
    item: ItemOutcome
    dest: str
    content: bytes = field(default=b"", repr=False)
    source_content: bytes = field(default=b"", repr=False)
    deferred_kind: str = ""
    changed: bool = False
    is_written: bool = False


def write_outputs(job: DirectoryJob, results: list[FileResult]) -> list[FileResult]:
    """Write the decrypted or copied content of each file in ``results`` to its destination, unless already written.

    An existing file is replaced only if it is a copy of the encrypted input, or if an earlier run wrote it and
    decrypted nothing that this run could not. Return the results in the same order, with any write error and without
    their content.
    """
    finished: list[FileResult] = []
    to_create: list[FileResult] = []
    to_replace: list[FileResult] = []
    for result in results:
        if result.deferred_kind or result.is_written or not result.dest:
            finished.append(result)
            continue
        try:
            state = streamed_output.read_state_at(result.dest)
            if state is None:
                to_create.append(result)
            elif streamed_output.has_content(result.dest, result.content):
                job.journal.record_output(
                    result.dest, state, plaintext_guard.build_origin(result.item, result.source_content)
                )
                finished.append(result)
            elif streamed_output.has_content(result.dest, result.source_content):
                to_replace.append(result)
            elif job.journal.is_unmodified_output(result.dest, state):
                plaintext_guard.require_no_loss(result.dest, job.journal.read_origin(result.dest), result.item)
                to_replace.append(result)
            else:
                raise FileError(f"{result.dest}: it exists with different content; move it away")
        except FileError as error:
            finished.append(_mark_failed(result, error))

    finished += _write_group(job, to_create, safe_files.write_new)
    finished += _write_group(job, to_replace, safe_files.replace_all)

    index_by_path = {result.file.path: index for index, result in enumerate(results)}
    finished.sort(key=lambda result: index_by_path[result.file.path])
    return [replace(result, content=b"", source_content=b"") for result in finished]


def _write_group(
    job: DirectoryJob, group: list[FileResult], write: Callable[[list[safe_files.NewFile]], object]
) -> list[FileResult]:
    """Write decrypted files with ``write``, record them in the journal of written files, and return updated results.

    After an error, all files in ``group`` are reported as failed.
    """
    if not group or job.check_mode:
        return [replace(result, changed=True) for result in group]

    try:
        parents = {os.path.dirname(result.dest) for result in group}
        for parent in sorted(parents):
            safe_files.create_private_directory(parent)
        write([safe_files.NewFile(result.dest, result.content) for result in group])

        for result in group:
            _copy_mtime(result)
            origin = plaintext_guard.build_origin(result.item, result.source_content)
            state = streamed_output.read_state_at(result.dest) or {}
            job.journal.record_output(result.dest, state, origin)

            # An earlier run that lacked the key may have copied the encrypted file under its original name.
            encrypted_copy = os.path.join(job.dest, result.file.path)
            if encrypted_copy != result.dest and streamed_output.has_content(encrypted_copy, result.source_content):
                safe_files.remove(encrypted_copy)
    except FileError as error:
        return [_mark_failed(result, error) for result in group]
    return [replace(result, changed=True) for result in group]


def _copy_mtime(result: FileResult) -> None:
    """Give an output file the modification time of its source file, if possible."""
    parent, name = os.path.split(result.dest)
    with safe_directories.open_directory(parent) as directory, contextlib.suppress(OSError):
        os.utime(name, ns=(result.file.mtime, result.file.mtime), dir_fd=directory, follow_symlinks=False)


def _mark_failed(result: FileResult, error: KeyopsError) -> FileResult:
    """Return a copy of a file's result that reports this error and has no output."""
    return replace(result, item=describe_failure(error, result.file.path), dest="")
