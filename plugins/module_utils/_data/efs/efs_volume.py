# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS files of an NTFS volume or of a whole disk, decrypted into a folder.

1. The image is opened for reading, once; nothing writes to it and nothing mounts it. Of a disk, the NTFS volumes among
   the partitions are taken one after the other (``disk_image``), each into a folder ``partition-<number>``.
2. A volume's table says which files are encrypted and to whose certificates (``efs_files``).
3. A file's key is opened first (``efs_keys``), so the reason is clear where none of the keys does it.
4. Files are decrypted on every core, each whole or not at all (``efs_decryption``). Every stream of them is an item of
   the outcome, and so is a partition that stays encrypted.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import process_pool
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import (
    disk_image,
    efs_decryption,
    efs_files,
    efs_keys,
    efs_outputs,
    ntfs_volume,
    volume_image,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.disk_image import Found
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_files import EncryptedFile, Unreadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import (
    DECRYPTED,
    FAILED,
    KEPT,
    Item,
    Source,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataError,
    FileError,
    FormatError,
    KeyopsError,
    NotEncrypted,
)

#: Files that are handed to a process at once.
_BATCH = 4
_OF_ANOTHER = "the existing file was decrypted from a different state of the image"


@dataclass(frozen=True)
class Outcome:
    """What came of one file; ``changed`` when it was not there before.

    ``path`` is where it is now, if anywhere; ``place`` where it would be.
    """

    item: Item
    changed: bool = False
    path: str = ""
    place: str = ""


@dataclass(frozen=True)
class _Task:
    """A file to decrypt.

    Attributes:
        number: of its record.
        index: which stream of it.
        place: below the destination.
        problem: why it may not be written; empty when it may.
    """

    number: int
    index: int
    place: str
    problem: str


@dataclass(frozen=True)
class _Image:
    """What the volumes of an image have in common."""

    descriptor: int
    dest: str
    keys: Sequence[Decryptor]
    made: efs_outputs.Made
    wanted: efs_files.Wanted
    room: efs_files.Room
    check_mode: bool


def recover(
    source: Source,
    keys: Sequence[Decryptor],
    check_mode: bool = False,
    notes: str | None = None,
    state: FileState | None = None,
) -> Iterator[Outcome]:
    """Decrypt the EFS files of a volume, or of the volumes of a disk.

    Args:
        source: ``src`` is the image or block device, ``dest`` the folder, ``files`` what is wanted (all when empty).
        keys: what may open them.
        check_mode: nothing gets a name; keys are opened.
        notes: the file that says what was made of which state of the image (``efs_outputs``); None: it is not known.
        state: the image's, now (``state_of``).

    Raises:
        DataUnsupported: it is no raw image.
        FormatError: it is no NTFS volume, and no disk with any.
        FileError: it cannot be read.
    """
    selection = efs_files.Wanted(source.files)
    handled_paths: set[str] = set()
    with contextlib.ExitStack() as cleanup:
        journal = efs_outputs.Made(notes, state, check_mode)
        cleanup.callback(journal.close)
        descriptor = volume_image.open_image(source.src)
        cleanup.callback(os.close, descriptor)

        volumes = disk_image.find_volumes(descriptor, source.src)
        budget = efs_files.Room(sum(volume.size for volume in volumes))
        image = _Image(descriptor, source.dest, keys, journal, selection, budget, check_mode)
        for volume in volumes:
            for outcome in _recover_volume(image, volume):
                handled_paths.add(outcome.place)
                yield outcome

    yield from _list_earlier_outputs(journal, handled_paths, source.dest)
    for name in selection.missing():
        detail = "there is no EFS file with this name, and no directory with this name that contains one"
        yield Outcome(Item(name, FAILED, NotEncrypted.__name__, detail))


def _list_earlier_outputs(journal: efs_outputs.Made, handled_paths: set[str], dest: str) -> Iterator[Outcome]:
    """What another state of the image gave, and this one does not."""
    for path in journal.of_another():
        if path not in handled_paths:
            detail = f"{_OF_ANOTHER} and was not decrypted in this run; move it away, or choose another directory"
            yield Outcome(Item(os.path.relpath(path, dest), FAILED, FileError.__name__, detail))


def _recover_volume(image: _Image, found: Found) -> Iterator[Outcome]:
    """One volume. Of a disk, a volume that cannot be read stands in the way of no other."""
    is_partition = bool(found.name)
    if is_partition and not image.wanted.has_partition(found.name):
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
    with contextlib.closing(efs_decryption.Writer(volume, image.made, image.check_mode)) as writer:
        recovery = _Recovery(image, volume, found.name, writer)
        for outcomes in process_pool.work_in_order(recovery.files, recovery.batches(), process_count):
            yield from outcomes


class _Recovery:
    """The work on the files of one volume, in a process that was forked after everything was opened."""

    def __init__(
        self, image: _Image, volume: ntfs_volume.Volume, partition: str, writer: efs_decryption.Writer
    ) -> None:
        self._image = image
        self._volume = volume
        self._name = partition
        self._writer = writer
        self._dest = image.dest
        if partition:
            self._dest = os.path.join(image.dest, partition)

    def batches(self) -> Iterator[list[_Task]]:
        """What is to be done, some files at a time."""
        batch: list[_Task] = []
        used_paths: set[str] = set()
        for streams in efs_files.find(self._volume):
            for index, file in enumerate(streams):
                if self._image.wanted.has(file, self._name):
                    batch.append(self._plan_stream(file, index, used_paths))
            if len(batch) >= _BATCH:
                yield batch
                batch = []
        if batch:
            yield batch

    def _plan_stream(self, file: EncryptedFile | Unreadable, index: int, used_paths: set[str]) -> _Task:
        """Return the task for one data stream, add its output path to ``used_paths``, and charge its size."""
        if not isinstance(file, EncryptedFile):
            return _Task(file.number, index, "", "")

        relative_path = efs_files.choose_relative_path(file)
        problem = self._image.room.problem(self._volume, file)
        # Paths can collide if the volume is crafted, or if they differ only in components that were replaced.
        if relative_path in used_paths:
            relative_path += f".record-{file.number}"
            if index:
                relative_path += f"-{index}"
        used_paths.add(relative_path)
        return _Task(file.number, index, relative_path, problem)

    def files(self, batch: list[_Task]) -> list[Outcome]:
        """Decrypt some files."""
        record_number = -1
        streams = []
        outcomes = []
        for task in batch:
            if task.number != record_number:
                record_number = task.number
                streams = efs_files.read(self._volume, task.number)
            if task.index >= len(streams):
                raise FileError("the volume changed while it was read; stop what writes to it and run again")
            outcomes.append(self._decrypt_file(streams[task.index], task))
        return outcomes

    def _decrypt_file(self, file: EncryptedFile | Unreadable, task: _Task) -> Outcome:
        """One file; what stands in the way becomes its reason."""
        path = os.path.join(self._dest, task.place)
        name = file.name
        if self._name:
            name = f"{self._name}/{name}"

        file_key = None
        key_ids: tuple[str, ...] = ()
        try:
            if isinstance(file, Unreadable):
                raise file.error
            if task.problem:
                raise DataDamaged(task.problem)
            if file.data.size and file.is_encrypted:
                decrypted = efs_keys.open_key(file, self._image.keys)
                file_key = decrypted.file_key
                key_ids = (decrypted.by.key_id,)
            changed = self._writer.write(file, path, file_key)
        except KeyopsError as error:
            warning = _OF_ANOTHER if self._image.made.is_of_another(path) else ""
            return Outcome(_describe_failure(name, error, warning), place=path)

        status = KEPT
        if file.is_encrypted or not file.data.size:
            status = DECRYPTED
        item = Item(name, status, detail=_list_names(file), key_ids=key_ids)
        return Outcome(item, changed, path, path)


def _describe_failure(name: str, error: KeyopsError, warning: str = "") -> Item:
    error_class = DataDamaged if isinstance(error, FormatError) else type(error)
    detail = str(error)
    if warning:
        detail += f"; {warning}"
    return Item(name, FAILED, error_class.__name__, detail)


def _list_names(file: EncryptedFile) -> str:
    """What a report adds: the other names of the file."""
    names = ["/".join(path) for path in file.others]
    if not names:
        return ""
    return f"it is also called {efs_files.in_short(names)}"
