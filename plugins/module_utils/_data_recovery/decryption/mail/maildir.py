# Copyright: keyops.lifecycle contributors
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

from ...._base import process_pool
from ...._base.errors import FileError, KeyopsError
from ...._base.fs import safe_directories, safe_files
from .. import encryption_markers, plaintext_guard, streamed_output
from ..cms.decryptor import Decryptor
from ..item_outcomes import FAILED, ItemOutcome, Tally
from . import mail_files
from .mail_outcome import describe_oversized
from .maildir_contents import (
    MAIL_DIRECTORIES,
    METADATA_FILES,
    MailFile,
    list_folders,
    list_mails,
    list_mails_in_folders,
)
from .maildir_outputs import ExistingMails

#: A larger email is copied without being decrypted, as in an mbox.
MAX_MAIL_SIZE = 96 << 20

#: An email's report entry, whether its output was written (or would be), and its size in the source.
_Outcome = tuple[ItemOutcome, bool, int]


@dataclass(frozen=True)
class _Job:
    """The settings that all worker processes share, and the emails that are already in the destination."""

    src: str
    dest: str
    keys: Sequence[Decryptor]
    check_mode: bool
    existing_mails: ExistingMails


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
    folders = list(list_folders(src))
    job = _Job(src, dest, keys, check_mode, _index_existing_mails(src, dest))
    if not check_mode:
        _create_folders(dest, folders)
    changed = False
    for folder in folders:
        changed |= _copy_metadata_files(src, dest, folder, check_mode)

    process_count = process_pool.count_processes_for(keys)
    batches = process_pool.split_into_batches(list_mails_in_folders(src, folders), _get_directory)
    processed_bytes = 0
    for outcomes in process_pool.map_in_order(lambda batch: _recover_batch(job, batch), batches, process_count):
        for item, was_written, size in outcomes:
            tally.add(item)
            changed |= was_written
            processed_bytes += size
        progress(processed_bytes)
    return changed


def _index_existing_mails(src: str, dest: str) -> ExistingMails:
    """Return an index of the emails that are already in the destination Maildir."""
    existing: Iterable[tuple[str, str]] = ()
    if os.path.isdir(dest):
        existing = ((mail.name_without_flags, mail.path) for mail in list_mails(dest))
    source_names = (mail.name_without_flags for mail in list_mails(src))
    return ExistingMails(src, existing, source_names)


def _get_directory(mail: MailFile) -> tuple[str, str]:
    """Return the Maildir folder of an email and its subdirectory, ``cur`` or ``new``."""
    return mail.folder, mail.subdirectory


def _create_folders(dest: str, folders: Sequence[str]) -> None:
    """Create the directories ``cur``, ``new`` and ``tmp`` of each folder in the destination Maildir."""
    for folder in folders:
        for subdirectory in (*MAIL_DIRECTORIES, "tmp"):
            safe_files.create_private_directory(os.path.join(dest, folder, subdirectory))


def _copy_metadata_files(src: str, dest: str, folder: str, check_mode: bool) -> bool:
    """Copy the mail server's files that describe a Maildir folder, such as ``subscriptions``, if ``dest`` lacks them.

    Return whether any file was copied, or would be in check mode.
    """
    changed = False
    for name in METADATA_FILES:
        source_file = safe_files.read_existing(os.path.join(src, folder, name))
        path = os.path.join(dest, folder, name)
        if source_file is not None and not os.path.lexists(path):
            changed = True
            if not check_mode:
                safe_files.write_new([safe_files.NewFile(path, source_file.content)])
    return changed


@dataclass(frozen=True)
class _PendingOutput:
    """An email that has been processed, but not yet written.

    Attributes:
        mail: The source file.
        item: The entry for the report.
        content: The content of the output.
        original: The content of the source file.
    """

    mail: MailFile
    item: ItemOutcome
    content: bytes = field(repr=False)
    original: bytes = field(repr=False)


def _recover_batch(job: _Job, batch: list[MailFile]) -> list[_Outcome]:
    """Decrypt and write a batch of emails. Return each one's report entry, whether it was written, and its size."""
    outcomes: list[_Outcome] = []
    pending: list[_PendingOutput] = []
    for mail in batch:
        try:
            if mail.size > MAX_MAIL_SIZE:
                outcomes.append(_copy_oversized_mail(job, mail))
                continue
            original = safe_files.read_file(os.path.join(job.src, mail.path), MAX_MAIL_SIZE)
        except KeyopsError as error:
            item = ItemOutcome(mail.path, FAILED, type(error).__name__, str(error))
            outcomes.append((item, False, mail.size))
            continue

        decrypted = mail_files.recover(original, job.keys)
        content = original if decrypted.content is None else decrypted.content
        pending.append(_PendingOutput(mail, decrypted.to_report_item(mail.path), content, original))

    new_outputs = []
    for output in pending:
        existing_paths = job.existing_mails.find_paths(output.mail.name_without_flags, output.mail.path)
        reconciled = _reconcile_with_existing(job, output, existing_paths)
        if reconciled is None:
            new_outputs.append(output)
        else:
            item, was_written = reconciled
            outcomes.append((item, was_written, output.mail.size))

    outcomes += _write_new_mails(job, new_outputs)
    return outcomes


def _write_new_mails(job: _Job, outputs: list[_PendingOutput]) -> list[_Outcome]:
    """Create these emails in the destination Maildir; if the write fails, all of them are reported as failed.

    Return for each its report entry, whether it was written (or would be in check mode), and its input size.
    """
    if not job.check_mode:
        try:
            files = [safe_files.NewFile(os.path.join(job.dest, output.mail.path), output.content) for output in outputs]
            safe_files.write_new(files)
        except FileError as error:
            return [(_build_failed_item(output.item, error), False, output.mail.size) for output in outputs]
        for output in outputs:
            _copy_mtime(job, output.mail, output.mail.path)
    return [(output.item, True, output.mail.size) for output in outputs]


def _reconcile_with_existing(
    job: _Job, output: _PendingOutput, existing_paths: Sequence[str]
) -> tuple[ItemOutcome, bool] | None:
    """Compare a decrypted email with the files of earlier runs, and replace a copy that is still encrypted.

    Return the report entry and whether a file was replaced, or None if the email must be written as a new file. An
    existing file with any other content is reported as a failure.
    """
    if _find_file_with_content(job, existing_paths, output.content) is not None:
        return output.item, False

    # An earlier run without the right key has copied the email unchanged.
    encrypted_copy = _find_file_with_content(job, existing_paths, output.original)
    try:
        if encrypted_copy is not None:
            if not job.check_mode:
                safe_files.replace(safe_files.NewFile(os.path.join(job.dest, encrypted_copy), output.content))
                _copy_mtime(job, output.mail, encrypted_copy)
            return output.item, True

        if existing_paths and not job.existing_mails.may_belong_to_another_mail(
            output.mail.name_without_flags, output.mail.path, existing_paths
        ):
            conflicting_path = os.path.join(job.dest, existing_paths[0])
            plaintext_guard.require_no_loss(conflicting_path, {}, output.item)
            streamed_output.require_content(conflicting_path, output.content)
    except FileError as error:
        return _build_failed_item(output.item, error), False
    return None


def _find_file_with_content(job: _Job, relative_paths: Sequence[str], content: bytes) -> str | None:
    """Return the first of these paths in the destination Maildir whose file has exactly this content, or None."""
    for relative_path in relative_paths:
        if streamed_output.has_content(os.path.join(job.dest, relative_path), content):
            return relative_path
    return None


def _build_failed_item(item: ItemOutcome, error: KeyopsError) -> ItemOutcome:
    """Return a report entry for the same email that records this error as its failure."""
    return ItemOutcome(item.name, FAILED, type(error).__name__, str(error), message_id=item.message_id)


def _copy_mtime(job: _Job, mail: MailFile, relative_path: str) -> None:
    """Give a file in the destination Maildir the modification time of the source email, if that is possible."""
    parent, name = os.path.split(os.path.join(job.dest, relative_path))
    with safe_directories.open_directory(parent) as directory, contextlib.suppress(OSError):
        os.utime(name, ns=(mail.mtime, mail.mtime), dir_fd=directory, follow_symlinks=False)


def _copy_oversized_mail(job: _Job, mail: MailFile) -> _Outcome:
    """Copy an email that is too large to decrypt, unless the destination Maildir already has it.

    Return its report entry, whether it was written (or would be in check mode), and its size.
    """
    existing_paths = job.existing_mails.find_paths(mail.name_without_flags, mail.path)
    path = os.path.join(job.dest, mail.path)
    source_digest = streamed_output.HashingOutput()
    try:
        with streamed_output.open_regular_file(os.path.join(job.src, mail.path)) as source:
            is_encrypted = encryption_markers.count_in_file(source, 0, mail.size) > 0
            item = describe_oversized(mail.path, MAX_MAIL_SIZE, is_encrypted)

            if existing_paths:
                source_digest.copy(source, 0, os.fstat(source).st_size)
                if any(source_digest.matches_file(os.path.join(job.dest, existing)) for existing in existing_paths):
                    return item, False, mail.size
                if not job.existing_mails.may_belong_to_another_mail(
                    mail.name_without_flags, mail.path, existing_paths
                ):
                    raise FileError(f"{path}: it exists with different content; choose another path, or move it away")
            if job.check_mode:
                return item, True, mail.size

            with streamed_output.create_output(path) as output:
                output.copy(source, 0, os.fstat(source).st_size)
                output.finish()
                output.publish(replacing=False)
        _copy_mtime(job, mail, mail.path)
    except FileError as error:
        return _build_failed_item(ItemOutcome(mail.path, FAILED), error), False, mail.size
    return item, True, mail.size
