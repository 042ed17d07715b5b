# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A folder with everything below it, decrypted into another: mails, mailboxes and encrypted files, each under its name.

- What a file is, its content says. What is neither mail nor encrypted is copied as it is, so that the output is whole.
- ``contract.pdf.p7m`` becomes ``contract.pdf``, unless the source has that name as well.
- An archive (.zip, .tar) and Outlook's data file (.pst) stay as they are. If something in them is encrypted, what they
  hold comes out beside them, in a folder.
- Many small files are done together, on every core; mailboxes and large files one after the other, each on every core.
- A file that was not made here is never replaced (``efs_outputs.Made`` notes what was). No link is followed.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    archives,
    encrypted_marks,
    file_kinds,
    kept_plaintext,
    process_pool,
    streamed_output,
    whole_files,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import disk_image
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_outputs import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.folder_contents import File, list_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.folder_outputs import Job, Result, write_outputs
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import (
    FAILED,
    KEPT,
    FileTally,
    Item,
    Tally,
    describe_failure,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import containers, mail_files, single_messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataUnsupported,
    FileError,
    KeyopsError,
    NotEncrypted,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files

_ENCRYPTED_NAMES = (".p7m", ".p7")
#: Behind the name of a file, for the folder with what it holds.
_INSIDE = {file_kinds.OUTLOOK: ".mails", file_kinds.ARCHIVE: ".files"}


def recover(
    job: Job, tally: Tally, progress: Callable[[int], object], files: list[File] | None = None
) -> tuple[bool, set[str]]:
    """Decrypt everything below a folder; whether something was written, or would be, and the outputs.

    Args:
        job: what is decrypted.
        tally: gets every item.
        progress: called with the bytes that are done.
        files: those that are meant, if not all.

    Raises:
        FileError: a folder cannot be used.
        HostError: a process failed, or a file is missing in the output.
    """
    files = list(list_files(job.src)) if files is None else files
    names = {file.path for file in files}
    changed = False
    outputs = set()
    large = []
    count = process_pool.count_processes_for(job.keys)
    done = 0
    for batch in process_pool.work_in_order(
        lambda batch: _recover_batch(job, names, batch), process_pool.make_batches(files), count
    ):
        for result in batch:
            done += result.file.size
            if result.kind:
                large.append(result)
                continue
            tally.add(result.item, result.file.size)
            changed |= result.changed
            outputs |= {result.dest} if result.dest else set()
        progress(done)
    for result in large:
        changed |= _recover_whole(job, result, tally, progress)
        outputs.add(result.dest)
        if result.kind in file_kinds.CONTAINERS:
            more, inside = _recover_container(job, result, tally, progress)
            changed |= more
            outputs |= inside
    missing = [] if job.check_mode else [path for path in outputs if not os.path.lexists(path)]
    tally.require_complete(sum(file.size for file in files))
    if missing:
        raise FileError(f"{missing[0]}: it was removed during the run; run again")
    return changed, outputs


def list_outputs(dest: str, notes: str) -> set[str]:
    """The outputs that earlier runs made below a folder, and that are as they were left."""
    made = Made(notes, {}, check_mode=True)
    paths = (os.path.join(dest, file.path) for file in list_files(dest))
    return {path for path in paths if made.is_ours(path, streamed_output.read_state_at(path) or {})}


def _recover_batch(job: Job, names: set[str], batch: list[File]) -> list[Result]:
    results = [_recover_file(job, names, file) for file in batch]
    return write_outputs(job, results)


def _recover_file(job: Job, names: set[str], file: File) -> Result:
    src = os.path.join(job.root, file.path)
    dest = os.path.join(job.dest, file.path)
    if not file.is_regular:
        return Result(
            file,
            Item(file.path, FAILED, "DataUnsupported", "it is a link or not a regular file, and was not copied"),
            "",
        )
    try:
        with streamed_output.opened(src) as opened:
            begin = os.pread(opened, file_kinds.LOOKED_AT, 0)
        is_named = file.path.lower().endswith(_ENCRYPTED_NAMES)
        kind = file_kinds.recognise(begin) or (file_kinds.CMS if is_named and begin else "")
        if kind == file_kinds.CMS and file.size <= mail_files.LARGEST:
            dest = os.path.join(job.dest, _name_content(file.path, names))
        if kind in (file_kinds.MBOX, *file_kinds.CONTAINERS) or file.size > mail_files.LARGEST:
            return Result(file, Item(file.path, KEPT), dest, kind=kind or file_kinds.OTHER)
        data = safe_files.read_file(src, mail_files.LARGEST)
    except KeyopsError as error:
        return Result(file, describe_failure(error, file.path), "")
    item, content = _decrypt(src, data, kind, job.keys)
    item = replace(item, name=file.path)
    if containers.recognise(data) == containers.OUTLOOK:
        dest += ".eml"  # once decrypted, it is a mail
    if item.status == FAILED and (earlier := kept_plaintext.find_decrypted(job.made.read_origin(dest), item, data)):
        return Result(file, earlier, dest, is_written=True)
    if content is None:
        return Result(file, item, os.path.join(job.dest, file.path), data, data)
    return Result(file, item, dest, content, data)


def _decrypt(src: str, data: bytes, kind: str, keys: Sequence[Decryptor]) -> tuple[Item, bytes | None]:
    if kind:
        item, content = single_messages.decrypt(data, kind, keys)
        # Somebody's signature, not said to be encrypted by anybody.
        return (Item("", KEPT), None) if item.reason == NotEncrypted.__name__ else (item, content)
    try:
        archives.require_read(data)
        with streamed_output.opened(src) as opened:
            disk_image.require_no_windows(opened, src)
    except DataUnsupported as error:
        return describe_failure(error), None
    leftover = encrypted_marks.find_leftovers(data)
    return describe_failure(leftover) if leftover else Item("", KEPT), None


def _name_content(path: str, names: set[str]) -> str:
    """The name of what an encrypted file holds."""
    for ending in _ENCRYPTED_NAMES:
        plain = path[: -len(ending)]
        if path.lower().endswith(ending) and os.path.splitext(plain)[1] and plain not in names:
            return plain
    return path


def _recover_whole(job: Job, result: Result, tally: Tally, progress: Callable[[int], object]) -> bool:
    own = FileTally(tally, result.file.path)
    whole = whole_files.WholeFile(
        os.path.join(job.root, result.file.path),
        result.dest,
        result.kind,
        job.keys,
        job.check_mode,
        lambda _before, after: job.made.note(result.dest, after, {"key_ids": own.key_ids}),
        lambda state: job.made.is_ours(result.dest, state),
        job.made.read_origin(result.dest),
    )
    tally.read += result.file.size
    try:
        return whole_files.recover(whole, own, progress)
    except KeyopsError as error:
        tally.add(describe_failure(error, result.file.path))
        return False


def _recover_container(
    job: Job, result: Result, tally: Tally, progress: Callable[[int], object]
) -> tuple[bool, set[str]]:
    """What a file holds that is many files, below a folder beside it; as ``recover``."""
    name = result.file.path
    beside = None if job.check_mode else os.path.dirname(result.dest)
    try:
        with (
            streamed_output.opened(os.path.join(job.root, name)) as file,
            os.fdopen(os.dup(file), "rb") as content,
            _find_unpacker(result.kind)(content, beside) as inside,
        ):
            if inside is None:
                tally.add(Item(name, KEPT))
                return False, set()
            below = replace(job, src=inside.folder, dest=result.dest + _INSIDE[result.kind])
            done = recover(below, FileTally(tally, name), progress)
            if inside.problem:
                tally.add(describe_failure(inside.problem, name))
            return done
    except KeyopsError as error:
        tally.add(describe_failure(error, name))
        return False, set()


def _find_unpacker(kind: str) -> Callable[..., Any]:
    # Not at the top: it is rarely needed.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data.outlook import mails

    return archives.unpack if kind == file_kinds.ARCHIVE else mails.unpack
