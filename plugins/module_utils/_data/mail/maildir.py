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
from collections.abc import Callable, Iterable, Sequence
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

#: An email's report entry, whether its output was written (or would be), and its size in the source.
_Outcome = tuple[Item, bool, int]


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
    job = _Job(src, dest, keys, check_mode, _index_existing_mails(src, dest))
    if not check_mode:
        _make_folders(dest, folders)
    changed = False
    for folder in folders:
        changed |= _copy_lists(src, dest, folder, check_mode)

    process_count = process_pool.count_processes_for(keys)
    batches = process_pool.make_batches(mails_of(src, folders), _get_directory)
    processed_bytes = 0
    for outcomes in process_pool.work_in_order(lambda batch: _recover_batch(job, batch), batches, process_count):
        for item, was_written, size in outcomes:
            tally.add(item)
            changed |= was_written
            processed_bytes += size
        progress(processed_bytes)
    return changed


def _index_existing_mails(src: str, dest: str) -> EarlierMails:
    """Return an index of the emails that are already in the destination Maildir."""
    existing: Iterable[tuple[str, str]] = ()
    if os.path.isdir(dest):
        existing = ((mail.base, mail.path) for mail in list_mails(dest))
    source_names = (mail.base for mail in list_mails(src))
    return EarlierMails(src, existing, source_names)


def _get_directory(mail: Mail) -> tuple[str, str]:
    """Return the Maildir folder of an email and its subdirectory, ``cur`` or ``new``."""
    return mail.folder, mail.part


def _make_folders(dest: str, folders: Sequence[str]) -> None:
    for folder in folders:
        for subdirectory in (*MAILS, "tmp"):
            safe_files.make_private_folder(os.path.join(dest, folder, subdirectory))


def _copy_lists(src: str, dest: str, folder: str, check_mode: bool) -> bool:
    changed = False
    for name in LISTS:
        source_file = safe_files.read_existing(os.path.join(src, folder, name))
        path = os.path.join(dest, folder, name)
        if source_file is not None and not os.path.lexists(path):
            changed = True
            if not check_mode:
                safe_files.write_new([safe_files.NewFile(path, source_file.content)])
    return changed


@dataclass(frozen=True)
class _Result:
    """A mail with what came of it, and what it was."""

    mail: Mail
    item: Item
    content: bytes = field(repr=False)
    before: bytes = field(repr=False)


def _recover_batch(job: _Job, batch: list[Mail]) -> list[_Outcome]:
    """What came of some mails: the item, whether it was written, and its size in the source."""
    outcomes: list[_Outcome] = []
    pending: list[_Result] = []
    for mail in batch:
        try:
            if mail.size > LARGEST:
                outcomes.append(_copy_large(job, mail))
                continue
            original = safe_files.read_file(os.path.join(job.src, mail.path), LARGEST)
        except KeyopsError as error:
            item = Item(mail.path, FAILED, type(error).__name__, str(error))
            outcomes.append((item, False, mail.size))
            continue

        decrypted = mail_files.recover(original, job.keys)
        content = original if decrypted.content is None else decrypted.content
        pending.append(_Result(mail, decrypted.item(mail.path), content, original))

    new_outputs = []
    for output in pending:
        existing_paths = job.earlier.places_of(output.mail.base, output.mail.path)
        reconciled = _compare_existing(job, output, existing_paths)
        if reconciled is None:
            new_outputs.append(output)
        else:
            item, was_written = reconciled
            outcomes.append((item, was_written, output.mail.size))

    outcomes += _write(job, new_outputs)
    return outcomes


def _write(job: _Job, outputs: list[_Result]) -> list[_Outcome]:
    if not job.check_mode:
        try:
            files = [safe_files.NewFile(os.path.join(job.dest, output.mail.path), output.content) for output in outputs]
            safe_files.write_new(files)
        except FileError as error:
            return [(_make_failed(output.item, error), False, output.mail.size) for output in outputs]
        for output in outputs:
            _set_time(job, output.mail, output.mail.path)
    return [(output.item, True, output.mail.size) for output in outputs]


def _compare_existing(job: _Job, output: _Result, existing_paths: Sequence[str]) -> tuple[Item, bool] | None:
    """A mail that an earlier run wrote, as it should be or as it was without a key for it; None when there is none."""
    if _find_file_with_content(job, existing_paths, output.content) is not None:
        return output.item, False

    # An earlier run without the right key has copied the email unchanged.
    encrypted_copy = _find_file_with_content(job, existing_paths, output.before)
    try:
        if encrypted_copy is not None:
            if not job.check_mode:
                safe_files.replace(safe_files.NewFile(os.path.join(job.dest, encrypted_copy), output.content))
                _set_time(job, output.mail, encrypted_copy)
            return output.item, True

        if existing_paths and not job.earlier.may_be_another(output.mail.base, output.mail.path, existing_paths):
            conflicting_path = os.path.join(job.dest, existing_paths[0])
            kept_plaintext.require_no_loss(conflicting_path, {}, output.item)
            streamed_output.require_same(conflicting_path, output.content)
    except FileError as error:
        return _make_failed(output.item, error), False
    return None


def _find_file_with_content(job: _Job, relative_paths: Sequence[str], content: bytes) -> str | None:
    """Return the first of these paths in the destination Maildir whose file has exactly this content, or None."""
    for relative_path in relative_paths:
        if streamed_output.holds(os.path.join(job.dest, relative_path), content):
            return relative_path
    return None


def _make_failed(item: Item, error: KeyopsError) -> Item:
    return Item(item.name, FAILED, type(error).__name__, str(error), message_id=item.message_id)


def _set_time(job: _Job, mail: Mail, relative_path: str) -> None:
    parent, name = os.path.split(os.path.join(job.dest, relative_path))
    with safe_directories.opened(parent) as directory, contextlib.suppress(OSError):
        os.utime(name, ns=(mail.mtime, mail.mtime), dir_fd=directory, follow_symlinks=False)


def _copy_large(job: _Job, mail: Mail) -> _Outcome:
    """A mail that is too large to be looked at, copied."""
    existing_paths = job.earlier.places_of(mail.base, mail.path)
    path = os.path.join(job.dest, mail.path)
    source_digest = streamed_output.Nowhere()
    try:
        with streamed_output.opened(os.path.join(job.src, mail.path)) as source:
            is_encrypted = encrypted_marks.count_in_file(source, 0, mail.size) > 0
            item = describe_large(mail.path, LARGEST, is_encrypted)

            if existing_paths:
                source_digest.copy(source, 0, os.fstat(source).st_size)
                if any(source_digest.is_at(os.path.join(job.dest, existing)) for existing in existing_paths):
                    return item, False, mail.size
                if not job.earlier.may_be_another(mail.base, mail.path, existing_paths):
                    raise FileError(f"{path}: it exists with different content; choose another path, or move it away")
            if job.check_mode:
                return item, True, mail.size

            with streamed_output.written(path) as output:
                output.copy(source, 0, os.fstat(source).st_size)
                output.finish()
                output.name(replacing=False)
        _set_time(job, mail, mail.path)
    except FileError as error:
        return _make_failed(Item(mail.path, FAILED), error), False, mail.size
    return item, True, mail.size
