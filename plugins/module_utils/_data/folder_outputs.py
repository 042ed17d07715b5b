# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the outputs of a directory's small files in batches. Unrelated files and plaintext are never overwritten."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import kept_plaintext, streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_outputs import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.folder_contents import File, find_root
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Item, describe_failure
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files


@dataclass(frozen=True)
class Job:
    """A directory to decrypt, with everything that the worker processes need.

    Attributes:
        made: The journal of the outputs that this run and earlier runs have written.
    """

    src: str
    dest: str
    keys: Sequence[Decryptor]
    check_mode: bool
    made: Made

    @property
    def root(self) -> str:
        """The directory to which the paths of the source's files are relative."""
        return find_root(self.src)


@dataclass(frozen=True)
class Result:
    """The outcome for one file of a directory.

    Attributes:
        dest: The output path; empty if the file has no output.
        content: The content of the output.
        before: The content of the source file.
        kind: The file's kind if it still has to be processed on its own: a mailbox, a container or a large file.
        changed: Whether the output was written, or would be in check mode.
        is_written: Whether an earlier run has decrypted the file, and its output is to be kept.
    """

    file: File
    item: Item
    dest: str
    content: bytes = field(default=b"", repr=False)
    before: bytes = field(default=b"", repr=False)
    kind: str = ""
    changed: bool = False
    is_written: bool = False


def write_outputs(job: Job, results: list[Result]) -> list[Result]:
    """Write the missing or outdated output files, and return the results in the same order, without their content."""
    finished: list[Result] = []
    to_create: list[Result] = []
    to_replace: list[Result] = []
    for result in results:
        if result.kind or result.is_written or not result.dest:
            finished.append(result)
            continue
        try:
            state = streamed_output.read_state_at(result.dest)
            if state is None:
                to_create.append(result)
            elif streamed_output.holds(result.dest, result.content):
                job.made.note(result.dest, state, kept_plaintext.describe(result.item, result.before))
                finished.append(result)
            elif streamed_output.holds(result.dest, result.before):
                to_replace.append(result)
            elif job.made.is_ours(result.dest, state):
                kept_plaintext.require_no_loss(result.dest, job.made.read_origin(result.dest), result.item)
                to_replace.append(result)
            else:
                raise FileError(f"{result.dest}: it exists with different content; move it away")
        except FileError as error:
            finished.append(_fail(result, error))

    finished += _write_group(job, to_create, safe_files.write_new)
    finished += _write_group(job, to_replace, safe_files.replace_all)

    index_by_path = {result.file.path: index for index, result in enumerate(results)}
    finished.sort(key=lambda result: index_by_path[result.file.path])
    return [replace(result, content=b"", before=b"") for result in finished]


def _write_group(job: Job, group: list[Result], write: Callable[[list[safe_files.NewFile]], object]) -> list[Result]:
    """Write a group of output files with ``write``, and add them to the journal. An error fails the whole group."""
    if not group or job.check_mode:
        return [replace(result, changed=True) for result in group]

    try:
        parents = {os.path.dirname(result.dest) for result in group}
        for parent in sorted(parents):
            safe_files.make_private_folder(parent)
        write([safe_files.NewFile(result.dest, result.content) for result in group])

        for result in group:
            _set_time(result)
            origin = kept_plaintext.describe(result.item, result.before)
            state = streamed_output.read_state_at(result.dest) or {}
            job.made.note(result.dest, state, origin)

            # An earlier run that lacked the key may have copied the encrypted file under its original name.
            encrypted_copy = os.path.join(job.dest, result.file.path)
            if encrypted_copy != result.dest and streamed_output.holds(encrypted_copy, result.before):
                safe_files.remove(encrypted_copy)
    except FileError as error:
        return [_fail(result, error) for result in group]
    return [replace(result, changed=True) for result in group]


def _set_time(result: Result) -> None:
    """Give an output file the modification time of its source file, if possible."""
    parent, name = os.path.split(result.dest)
    with safe_directories.opened(parent) as directory, contextlib.suppress(OSError):
        os.utime(name, ns=(result.file.mtime, result.file.mtime), dir_fd=directory, follow_symlinks=False)


def _fail(result: Result, error: KeyopsError) -> Result:
    """Return a copy of a file's result that reports this error and has no output."""
    return replace(result, item=describe_failure(error, result.file.path), dest="")
