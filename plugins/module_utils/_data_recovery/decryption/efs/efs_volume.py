# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the EFS files of an NTFS volume, or of a whole disk, into a directory.

1. The image is opened once, read-only. It is never written to or mounted. The NTFS volumes of a disk are processed one
   after the other (``disk_image``), each into a directory ``partition-<number>``.
2. A volume's master file table shows which files are encrypted, and to which certificates (``efs_files``).
3. The file encryption key is decrypted first (``efs_keys``), so that the reason is clear if no private key matches.
4. Files are decrypted on all cores, each completely or not at all (``efs_decryption``). Each data stream is one item of
   the report, and so is each partition that cannot be read.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ...._base import process_pool
from ...._base.errors import DataDamaged, DataError, FileError, FormatError, KeyopsError, NotEncrypted
from ..cms.decryptor import Decryptor
from ..item_outcomes import DECRYPTED, FAILED, KEPT, ItemOutcome, Source
from ..streamed_output import FileState
from . import disk_image, efs_decryption, efs_files, efs_keys, efs_outputs, ntfs_volume, volume_image
from .disk_image import FoundVolume
from .efs_files import EncryptedFile, UnreadableFile

#: How many data streams are collected before they are sent to a worker process.
_BATCH_SIZE = 4
_OUTDATED_OUTPUT = "the existing file was decrypted from a different state of the image"


@dataclass(frozen=True)
class Outcome:
    """The result of decrypting one data stream.

    Attributes:
        item: The entry for the report.
        changed: Whether the output was written, or would be in check mode.
        path: The path of the output; empty after a failure.
        intended_path: The path that was chosen for the output, even after a failure.
    """

    item: ItemOutcome
    changed: bool = False
    path: str = ""
    intended_path: str = ""


@dataclass(frozen=True)
class _StreamTask:
    """A data stream that a worker process is to decrypt.

    Attributes:
        number: The number of the file's record in the master file table.
        index: The index of the stream among the file's data streams.
        relative_path: The path of the output, relative to the volume's destination.
        problem: The reason why the output may not be written; empty if it may.
    """

    number: int
    index: int
    relative_path: str
    problem: str


@dataclass(frozen=True)
class _ImageContext:
    """The settings and the state that all volumes of an image share.

    Attributes:
        descriptor: The open image.
        dest: The destination directory.
        journal: The journal of outputs.
        selection: The requested files.
        budget: The limits for the total size of the outputs.
    """

    descriptor: int
    dest: str
    keys: Sequence[Decryptor]
    journal: efs_outputs.OutputJournal
    selection: efs_files.FileSelection
    budget: efs_files.OutputBudget
    check_mode: bool


def recover(
    source: Source,
    keys: Sequence[Decryptor],
    check_mode: bool = False,
    notes: str | None = None,
    state: FileState | None = None,
) -> Iterator[Outcome]:
    """Decrypt the EFS files of an NTFS volume or of all volumes of a disk, and yield the result for each.

    Args:
        source: The image or block device (``src``), the destination directory (``dest``), and the requested paths
            (``files``; all files if it is empty).
        check_mode: Whether to only predict changes. File encryption keys are still decrypted.
        notes: The path of the journal that lists the files written by earlier runs, if there is one.
        state: The image's current size, modification time and inode, which reveal a change since those runs.

    Raises:
        DataUnsupported: The source is not a raw image.
        FormatError: The source is neither an NTFS volume nor a disk with one.
        FileError: The source cannot be read.
    """
    selection = efs_files.FileSelection(source.files)
    handled_paths: set[str] = set()
    with contextlib.ExitStack() as cleanup:
        journal = efs_outputs.OutputJournal(notes, state, check_mode)
        cleanup.callback(journal.close)
        descriptor = volume_image.open_image(source.src)
        cleanup.callback(os.close, descriptor)

        volumes = disk_image.find_volumes(descriptor, source.src)
        budget = efs_files.OutputBudget(sum(volume.size for volume in volumes))
        image = _ImageContext(descriptor, source.dest, keys, journal, selection, budget, check_mode)
        for volume in volumes:
            for outcome in _recover_volume(image, volume):
                handled_paths.add(outcome.intended_path)
                yield outcome

    yield from _report_outdated_outputs(journal, handled_paths, source.dest)
    for name in selection.list_unmatched():
        detail = "there is no EFS file with this name, and no directory with this name that contains one"
        yield Outcome(ItemOutcome(name, FAILED, NotEncrypted.__name__, detail))


def _report_outdated_outputs(
    journal: efs_outputs.OutputJournal, handled_paths: set[str], dest: str
) -> Iterator[Outcome]:
    """Yield a failure for each file in ``dest`` that was decrypted from an earlier version of the disk image.

    The files in ``handled_paths``, which this run has already processed, are skipped.
    """
    for path in journal.find_outdated():
        if path not in handled_paths:
            detail = f"{_OUTDATED_OUTPUT} and was not decrypted in this run; move it away, or choose another directory"
            yield Outcome(ItemOutcome(os.path.relpath(path, dest), FAILED, FileError.__name__, detail))


def _recover_volume(image: _ImageContext, found: FoundVolume) -> Iterator[Outcome]:
    """Decrypt the requested EFS files of one volume. An unreadable partition yields a failure instead of raising."""
    is_partition = bool(found.name)
    if is_partition and not image.selection.match_partition(found.name):
        return

    try:
        if found.problem:
            raise found.problem
        volume = ntfs_volume.Volume(image.descriptor, found.start, found.size)
    except (DataError, FormatError) as error:
        if not is_partition:
            raise
        yield Outcome(_describe_failure(found.name, error))
        return

    process_count = process_pool.count_processes_for(image.keys)
    with contextlib.closing(efs_decryption.Writer(volume, image.journal, image.check_mode)) as writer:
        recovery = _VolumeDecryption(image, volume, found.name, writer)
        for outcomes in process_pool.map_in_order(recovery.decrypt_batch, recovery.plan_batches(), process_count):
            yield from outcomes


class _VolumeDecryption:
    """The decryption of one volume's files. The parent plans it, and workers forked after the setup carry it out."""

    def __init__(
        self, image: _ImageContext, volume: ntfs_volume.Volume, partition: str, writer: efs_decryption.Writer
    ) -> None:
        """Prepare to decrypt one NTFS volume. ``partition`` is its output subdirectory, or "" if there is none."""
        self._image = image
        self._volume = volume
        self._partition = partition
        self._writer = writer
        self._dest = image.dest
        if partition:
            self._dest = os.path.join(image.dest, partition)

    def plan_batches(self) -> Iterator[list[_StreamTask]]:
        """Yield batches of tasks for worker processes, with one task for each EFS file that the user wants decrypted.

        Each additional named content of a file (an NTFS alternate data stream) gets its own task.
        """
        batch: list[_StreamTask] = []
        used_paths: set[str] = set()
        for streams in efs_files.find_encrypted_files(self._volume):
            for index, file in enumerate(streams):
                if self._image.selection.match_file(file, self._partition):
                    batch.append(self._plan_stream(file, index, used_paths))
            if len(batch) >= _BATCH_SIZE:
                yield batch
                batch = []
        if batch:
            yield batch

    def _plan_stream(self, file: EncryptedFile | UnreadableFile, index: int, used_paths: set[str]) -> _StreamTask:
        """Choose a unique output path for an EFS-encrypted file, and return the task to decrypt it.

        An NTFS file can have several contents (data streams); ``index`` says which one this is. The path is added to
        ``used_paths``, and the size is counted against the limit for all output from the disk image.
        """
        if not isinstance(file, EncryptedFile):
            return _StreamTask(file.number, index, "", "")

        relative_path = efs_files.choose_relative_path(file)
        problem = self._image.budget.try_reserve(self._volume, file)
        # Paths can collide if the volume is crafted, or if they differ only in components that were replaced.
        if relative_path in used_paths:
            relative_path += f".record-{file.number}"
            if index:
                relative_path += f"-{index}"
        used_paths.add(relative_path)
        return _StreamTask(file.number, index, relative_path, problem)

    def decrypt_batch(self, batch: list[_StreamTask]) -> list[Outcome]:
        """Decrypt the Windows EFS files that these tasks name to their output paths, and return the result for each."""
        record_number = -1
        streams = []
        outcomes = []
        for task in batch:
            if task.number != record_number:
                record_number = task.number
                streams = efs_files.read_streams(self._volume, task.number)
            if task.index >= len(streams):
                raise FileError("the volume changed while it was read; stop what writes to it and run again")
            outcomes.append(self._decrypt_file(streams[task.index], task))
        return outcomes

    def _decrypt_file(self, file: EncryptedFile | UnreadableFile, task: _StreamTask) -> Outcome:
        """Decrypt a Windows EFS file to the output path in ``task``. An error is returned in the result, not raised."""
        path = os.path.join(self._dest, task.relative_path)
        name = file.name
        if self._partition:
            name = f"{self._partition}/{name}"

        file_key = None
        key_ids: tuple[str, ...] = ()
        try:
            if isinstance(file, UnreadableFile):
                raise file.error
            if task.problem:
                raise DataDamaged(task.problem)
            if file.data.size and file.is_encrypted:
                decrypted = efs_keys.decrypt_file_key(file, self._image.keys)
                file_key = decrypted.file_key
                key_ids = (decrypted.decrypted_by.key_id,)
            changed = self._writer.write(file, path, file_key)
        except KeyopsError as error:
            note = _OUTDATED_OUTPUT if self._image.journal.is_outdated(path) else ""
            return Outcome(_describe_failure(name, error, note), intended_path=path)

        status = KEPT
        if file.is_encrypted or not file.data.size:
            status = DECRYPTED
        item = ItemOutcome(name, status, detail=_describe_hard_links(file), key_ids=key_ids)
        return Outcome(item, changed, path, path)


def _describe_failure(name: str, error: KeyopsError, note: str = "") -> ItemOutcome:
    """Return the report entry for a file or partition that could not be decrypted, with ``error`` as the reason.

    ``note`` is appended to the error's message. A FormatError is reported as DataDamaged.
    """
    error_class = DataDamaged if isinstance(error, FormatError) else type(error)
    detail = str(error)
    if note:
        detail += f"; {note}"
    return ItemOutcome(name, FAILED, error_class.__name__, detail)


def _describe_hard_links(file: EncryptedFile) -> str:
    """Return a sentence for the report that lists a file's other paths (hard links), or "" if it has none."""
    names = ["/".join(path) for path in file.other_paths]
    if not names:
        return ""
    return f"it is also called {efs_files.summarize_names(names)}"
