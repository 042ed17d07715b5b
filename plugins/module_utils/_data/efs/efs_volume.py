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
    wanted = efs_files.Wanted(source.files)
    looked_at: set[str] = set()
    with contextlib.ExitStack() as opened:
        made = opened.enter_context(contextlib.closing(efs_outputs.Made(notes, state, check_mode)))
        descriptor = volume_image.open_image(source.src)
        opened.callback(os.close, descriptor)
        volumes = disk_image.find_volumes(descriptor, source.src)
        room = efs_files.Room(sum(found.size for found in volumes))
        image = _Image(descriptor, source.dest, keys, made, wanted, room, check_mode)
        for found in volumes:
            for outcome in _recover_volume(image, found):
                looked_at.add(outcome.place)
                yield outcome
    yield from _list_earlier_outputs(made, looked_at, source.dest)
    for name in wanted.missing():
        detail = "there is no EFS file with this name, and no directory with this name that contains one"
        yield Outcome(Item(name, FAILED, NotEncrypted.__name__, detail))


def _list_earlier_outputs(made: efs_outputs.Made, looked_at: set[str], dest: str) -> Iterator[Outcome]:
    """What another state of the image gave, and this one does not."""
    for path in made.of_another():
        if path not in looked_at:
            detail = f"{_OF_ANOTHER} and was not decrypted in this run; move it away, or choose another directory"
            yield Outcome(Item(os.path.relpath(path, dest), FAILED, FileError.__name__, detail))


def _recover_volume(image: _Image, found: Found) -> Iterator[Outcome]:
    """One volume. Of a disk, a volume that cannot be read stands in the way of no other."""
    if found.name and not image.wanted.has_partition(found.name):
        return
    try:
        if found.problem:
            raise found.problem
        volume = ntfs_volume.Volume(image.descriptor, found.start, found.size)
    except (DataError, FormatError) as error:
        if not found.name:
            raise
        yield Outcome(_describe_failure(found.name, error))
        return
    count = process_pool.count_processes_for(image.keys)
    with contextlib.closing(efs_decryption.Writer(volume, image.made, image.check_mode)) as writer:
        recovery = _Recovery(image, volume, found.name, writer)
        for outcomes in process_pool.work_in_order(recovery.files, recovery.batches(), count):
            yield from outcomes


class _Recovery:
    """The work on the files of one volume, in a process that was forked after everything was opened."""

    def __init__(self, image: _Image, volume: ntfs_volume.Volume, name: str, writer: efs_decryption.Writer) -> None:
        self._image = image
        self._volume = volume
        self._name = name
        self._writer = writer
        self._dest = os.path.join(image.dest, name) if name else image.dest

    def batches(self) -> Iterator[list[_Task]]:
        """What is to be done, some files at a time."""
        batch: list[_Task] = []
        taken: set[str] = set()
        for streams in efs_files.find(self._volume):
            for index, file in enumerate(streams):
                if not self._image.wanted.has(file, self._name):
                    continue
                place = ""
                problem = ""
                if isinstance(file, EncryptedFile):
                    place = efs_files.choose_relative_path(file)
                    problem = self._image.room.problem(self._volume, file)
                    # A volume may be crafted, or have names that differ only in what was replaced.
                    place += f".record-{file.number}" + f"-{index}" * bool(index) if place in taken else ""
                    taken.add(place)
                batch.append(_Task(file.number, index, place, problem))
            if len(batch) >= _BATCH:
                yield batch
                batch = []
        if batch:
            yield batch

    def files(self, batch: list[_Task]) -> list[Outcome]:
        """Decrypt some files."""
        number = -1
        streams = []
        outcomes = []
        for task in batch:
            if task.number != number:
                number = task.number
                streams = efs_files.read(self._volume, task.number)
            if task.index >= len(streams):
                raise FileError("the volume changed while it was read; stop what writes to it and run again")
            outcomes.append(self._decrypt_file(streams[task.index], task))
        return outcomes

    def _decrypt_file(self, file: EncryptedFile | Unreadable, task: _Task) -> Outcome:
        """One file; what stands in the way becomes its reason."""
        path = os.path.join(self._dest, task.place)
        name = f"{self._name}/" * bool(self._name) + file.name
        try:
            if isinstance(file, Unreadable):
                raise file.error
            if task.problem:
                raise DataDamaged(task.problem)
            opened = efs_keys.open_key(file, self._image.keys) if file.data.size and file.is_encrypted else None
            changed = self._writer.write(file, path, opened.file_key if opened else None)
        except KeyopsError as error:
            return Outcome(
                _describe_failure(name, error, _OF_ANOTHER if self._image.made.is_of_another(path) else ""), place=path
            )
        status = DECRYPTED if file.is_encrypted or not file.data.size else KEPT
        key_ids = (opened.by.key_id,) if opened else ()
        return Outcome(Item(name, status, detail=_list_names(file), key_ids=key_ids), changed, path, path)


def _describe_failure(name: str, error: KeyopsError, remark: str = "") -> Item:
    reason = DataDamaged if isinstance(error, FormatError) else type(error)
    return Item(name, FAILED, reason.__name__, f"{error}; {remark}" if remark else str(error))


def _list_names(file: EncryptedFile) -> str:
    """What a report adds: the other names of the file."""
    names = ["/".join(path) for path in file.others]
    return f"it is also called {efs_files.in_short(names)}" if names else ""
