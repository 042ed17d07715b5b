# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt a Maildir, including its Maildir++ subfolders, into another Maildir.

- Each email keeps its file name, including the flags, and its modification time, which is when it was received. The
  lists of folders and keywords are copied; the indexes of mail clients are not.
- Each email is written atomically and independently, so the next run continues where a killed run stopped. An existing
  email is replaced only if it is an unchanged copy of the source.
- An email that an earlier run has decrypted is recognized even if a mail client has changed its flags
  (``maildir_outputs``).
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

#: A larger email is copied without being decrypted, as in an mbox.
LARGEST = 96 << 20

#: An email's report entry, whether its output was written (or would be), and its size in the source.
_Outcome = tuple[Item, bool, int]


@dataclass(frozen=True)
class _Job:
    """The settings that all worker processes share, and the emails that are already in the destination."""

    src: str
    dest: str
    keys: Sequence[Decryptor]
    check_mode: bool
    earlier: EarlierMails


def recover(
    src: str, dest: str, keys: Sequence[Decryptor], check_mode: bool, tally: Tally, progress: Callable[[int], object]
) -> bool:
    """Decrypt the emails of the Maildir ``src`` into ``dest``, and return whether anything was or would be written.

    Args:
        tally: Receives the report entry of each email.
        progress: Called with the number of source bytes that have been processed.

    Raises:
        FileError: A directory cannot be used.
        HostError: A worker process failed.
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
    """Create the directories ``cur``, ``new`` and ``tmp`` of each folder in the destination Maildir."""
    for folder in folders:
        for subdirectory in (*MAILS, "tmp"):
            safe_files.make_private_folder(os.path.join(dest, folder, subdirectory))


def _copy_lists(src: str, dest: str, folder: str, check_mode: bool) -> bool:
    """Copy a Maildir folder's marker, subscription and keyword files if they are missing; return whether any was."""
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
    """An email that has been processed, but not yet written.

    Attributes:
        mail: The source file.
        item: The entry for the report.
        content: The content of the output.
        before: The content of the source file.
    """

    mail: Mail
    item: Item
    content: bytes = field(repr=False)
    before: bytes = field(repr=False)


def _recover_batch(job: _Job, batch: list[Mail]) -> list[_Outcome]:
    """Decrypt and write a batch of emails. Return each one's report entry, whether it was written, and its size."""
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
    """Create these emails in the destination Maildir. If the write fails, all of them are reported as failed."""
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
    """Compare a decrypted email with the files of earlier runs, and replace a copy that is still encrypted.

    Return the report entry and whether a file was replaced, or None if the email must be written as a new file. An
    existing file with any other content is reported as a failure.
    """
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
    """Return a report entry for the same email that records this error as its failure."""
    return Item(item.name, FAILED, type(error).__name__, str(error), message_id=item.message_id)


def _set_time(job: _Job, mail: Mail, relative_path: str) -> None:
    """Give a file in the destination Maildir the modification time of the source email, if that is possible."""
    parent, name = os.path.split(os.path.join(job.dest, relative_path))
    with safe_directories.opened(parent) as directory, contextlib.suppress(OSError):
        os.utime(name, ns=(mail.mtime, mail.mtime), dir_fd=directory, follow_symlinks=False)


def _copy_large(job: _Job, mail: Mail) -> _Outcome:
    """Copy an email that is too large to decrypt, unless the destination Maildir already has it."""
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
