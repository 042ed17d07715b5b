# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A Maildir (with its subfolders, Maildir++) decrypted into another: every mail under its own name.

- Names stay as they are, flags and all, and so does the time of a file, which is when the mail was received. The lists
  of folders and of keywords come along; a reader's indexes do not.
- Every mail appears whole, for itself, so the next run goes on where a killed one was. An existing mail with another
  content is never replaced.
- A mail that was decrypted by an earlier run is found again when a reader gave it other flags (``maildir_outputs``).
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    encrypted_marks,
    kept_plaintext,
    process_pool,
    streamed_output,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import FAILED, Item, Tally
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mail_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.mail_outcome import describe_large
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.maildir_contents import (
    LISTS,
    MAILS,
    Mail,
    folders_of,
    list_mails,
    mails_of,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.maildir_outputs import EarlierMails
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files

#: As in ``mbox``.
LARGEST = 96 << 20


@dataclass(frozen=True)
class _Job:
    """What the processes know."""

    src: str
    dest: str
    keys: Sequence[Decryptor]
    check_mode: bool
    earlier: EarlierMails


def recover(
    src: str, dest: str, keys: Sequence[Decryptor], check_mode: bool, tally: Tally, progress: Callable[[int], object]
) -> bool:
    """Decrypt the mails of a Maildir; whether something was written, or would be.

    Raises:
        FileError: a folder cannot be used.
        HostError: a process failed.
    """
    folders = list(folders_of(src))
    written = ((mail.base, mail.path) for mail in list_mails(dest)) if os.path.isdir(dest) else ()
    earlier = EarlierMails(src, written, (mail.base for mail in list_mails(src)))
    if not check_mode:
        _make_folders(dest, folders)
    changed = False
    for folder in folders:
        changed |= _copy_lists(src, dest, folder, check_mode)
    job = _Job(src, dest, keys, check_mode, earlier)
    count = process_pool.count_processes_for(keys)
    done = 0
    for batch in process_pool.work_in_order(
        lambda batch: _recover_batch(job, batch),
        process_pool.make_batches(mails_of(src, folders), lambda mail: (mail.folder, mail.part)),
        count,
    ):
        for item, written, size in batch:
            tally.add(item)
            changed |= written
            done += size
        progress(done)
    return changed


def _make_folders(dest: str, folders: Sequence[str]) -> None:
    for folder in folders:
        for part in (*MAILS, "tmp"):
            safe_files.make_private_folder(os.path.join(dest, folder, part))


def _copy_lists(src: str, dest: str, folder: str, check_mode: bool) -> bool:
    changed = False
    for name in LISTS:
        existing = safe_files.read_existing(os.path.join(src, folder, name))
        path = os.path.join(dest, folder, name)
        if existing is not None and not os.path.lexists(path):
            changed = True
            if not check_mode:
                safe_files.write_new([safe_files.NewFile(path, existing.content)])
    return changed


@dataclass(frozen=True)
class _Result:
    """A mail with what came of it, and what it was."""

    mail: Mail
    item: Item
    content: bytes = field(repr=False)
    before: bytes = field(repr=False)


def _recover_batch(job: _Job, batch: list[Mail]) -> list[tuple[Item, bool, int]]:
    """What came of some mails: the item, whether it was written, and its size in the source."""
    done: list[tuple[Item, bool, int]] = []
    waiting: list[_Result] = []
    for mail in batch:
        try:
            if mail.size > LARGEST:
                done.append(_copy_large(job, mail))
                continue
            data = safe_files.read_file(os.path.join(job.src, mail.path), LARGEST)
        except KeyopsError as error:
            done.append((Item(mail.path, FAILED, type(error).__name__, str(error)), False, mail.size))
            continue
        opened = mail_files.recover(data, job.keys)
        waiting.append(_Result(mail, opened.item(mail.path), data if opened.content is None else opened.content, data))
    compared = [
        (result, _compare_existing(job, result, job.earlier.places_of(result.mail.base, result.mail.path)))
        for result in waiting
    ]
    done += [(*outcome, result.mail.size) for result, outcome in compared if outcome is not None]
    return done + _write(job, [result for result, outcome in compared if outcome is None])


def _write(job: _Job, fresh: list[_Result]) -> list[tuple[Item, bool, int]]:
    if not job.check_mode:
        try:
            safe_files.write_new(
                [safe_files.NewFile(os.path.join(job.dest, result.mail.path), result.content) for result in fresh]
            )
        except FileError as error:
            return [(_make_failed(result.item, error), False, result.mail.size) for result in fresh]
        for result in fresh:
            _set_time(job, result.mail, result.mail.path)
    return [(result.item, True, result.mail.size) for result in fresh]


def _compare_existing(job: _Job, result: _Result, places: Sequence[str]) -> tuple[Item, bool] | None:
    """A mail that an earlier run wrote, as it should be or as it was without a key for it; None when there is none."""
    if any(streamed_output.holds(os.path.join(job.dest, place), result.content) for place in places):
        return result.item, False
    kept = next(
        (place for place in places if streamed_output.holds(os.path.join(job.dest, place), result.before)), None
    )
    try:
        if kept is not None:
            if not job.check_mode:
                safe_files.replace(safe_files.NewFile(os.path.join(job.dest, kept), result.content))
                _set_time(job, result.mail, kept)
            return result.item, True
        if places and not job.earlier.may_be_another(result.mail.base, result.mail.path, places):
            kept_plaintext.require_no_loss(os.path.join(job.dest, places[0]), {}, result.item)
            streamed_output.require_same(os.path.join(job.dest, places[0]), result.content)
    except FileError as error:
        return _make_failed(result.item, error), False
    return None


def _make_failed(item: Item, error: KeyopsError) -> Item:
    return Item(item.name, FAILED, type(error).__name__, str(error), message_id=item.message_id)


def _set_time(job: _Job, mail: Mail, place: str) -> None:
    parent, name = os.path.split(os.path.join(job.dest, place))
    with safe_directories.opened(parent) as folder, contextlib.suppress(OSError):
        os.utime(name, ns=(mail.mtime, mail.mtime), dir_fd=folder, follow_symlinks=False)


def _copy_large(job: _Job, mail: Mail) -> tuple[Item, bool, int]:
    """A mail that is too large to be looked at, copied."""
    places = job.earlier.places_of(mail.base, mail.path)
    path = os.path.join(job.dest, mail.path)
    whole = streamed_output.Nowhere()
    try:
        with streamed_output.opened(os.path.join(job.src, mail.path)) as file:
            item = describe_large(mail.path, LARGEST, encrypted_marks.count_in_file(file, 0, mail.size) > 0)
            whole.copy(file, 0, os.fstat(file).st_size if places else 0)
            if any(whole.is_at(os.path.join(job.dest, place)) for place in places):
                return item, False, mail.size
            if places and not job.earlier.may_be_another(mail.base, mail.path, places):
                raise FileError(f"{path}: it exists with different content; choose another path, or move it away")
            if job.check_mode:
                return item, True, mail.size
            with streamed_output.written(path) as copy:
                copy.copy(file, 0, os.fstat(file).st_size)
                copy.finish()
                copy.name(replacing=False)
        _set_time(job, mail, mail.path)
    except FileError as error:
        return _make_failed(Item(mail.path, FAILED), error), False, mail.size
    return item, True, mail.size
