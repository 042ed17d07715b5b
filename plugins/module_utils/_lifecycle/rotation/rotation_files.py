# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name and move the files of a key that is being rotated, and record a pending switch.

- ``mail.key`` is the key in use, ``mail.key.next`` its successor, and ``mail.key.<16 hex digits>`` a predecessor, named
  by the first digits of its key ID. The certificate and the CSR of each key have the same suffix.
- With ``rotation_dir``, all files except those in use are in that directory.
- If key and certificate share a file, the successor's certificate is separate (``.crt.next``) until the switch.
- ``<state directory>/rotations/<32 hex digits>.json`` records that the successor is being activated, and that the
  services have not been notified yet. It is written before the first file is renamed, and removed last.
- ``<state directory>/agreed/<32 hex digits>.json`` has the same content, for a switch that another host of a shared
  HSM may carry out.

Each key has a file name at all times. Each step can be repeated.
"""

from __future__ import annotations

import datetime
import os
import re
import stat
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from typing import Any, Literal, TypedDict

from ..._base.errors import FileError, FormatError, StateError
from ..._base.formats import canonical, times
from ..._base.formats.canonical import check_digest
from ..._base.fs import safe_directories, safe_files, selinux_labels
from ..._base.locations.location import build_predecessor_name, build_rotation_base, build_successor_name
from ..._base.remedies import offer
from ..key_access import key_bundles
from . import state_files

_FORMAT = "keyops-rotation/1"
_FIELDS = {"key": str, "key_id": str, "old_key_id": str}
_SHORT_KEY_ID = re.compile(r"[0-9a-f]{16}")


#: The options of an item that name a file.
FileOption = Literal["key", "certificate", "request"]


class KeyPaths(TypedDict):
    """The members of an item that locate its key and its certificate."""

    key: str
    certificate: str | None
    rotation_dir: str | None


class RotationPaths(KeyPaths):
    """The members of an item that locate its key, its certificate and its CSR."""

    request: str | None


@dataclass(frozen=True)
class PendingSwitch:
    """A switch to the successor ``key_id`` that has started; the fields are stored by name."""

    key: str
    key_id: str
    old_key_id: str

    def concerns(self, location: str, key_ids: Collection[str]) -> bool:
        """Return whether this is the switch of the keys at a location, and not on another token with the same label."""
        return self.key == location or self.key_id in key_ids or self.old_key_id in key_ids


def is_successor_name(path: str) -> bool:
    """Return whether a path is that of a rotation's new key, certificate or CSR."""
    return path.endswith(build_successor_name(""))


def build_staged_path(key: str, rotation_dir: str) -> str:
    """Return the path at which a new combined file waits for its first certificate.

    The file keeps its name, which decides its format and a keystore's alias.
    """
    directory, name = os.path.split(os.path.normpath(key))
    return os.path.join(os.path.normpath(rotation_dir), f"{os.path.basename(directory)}.new", name)


def get_path(item: KeyPaths, option: FileOption) -> str:
    """Return the path of a key, its certificate or its CSR from the key's options (``item``)."""
    paths: Mapping[str, Any] = item
    return paths[option]


def build_base_path(item: KeyPaths, option: FileOption) -> str:
    """Return the path to which a rotation appends suffixes to name the new and old versions of a file."""
    path = os.path.normpath(get_path(item, option))
    if option == "certificate" and key_bundles.is_requested(item):
        path += ".crt"
    return build_rotation_base(path, item.get("rotation_dir"))


def list_old_public_files(item: KeyPaths, key_id: str) -> list[str]:
    """Return the paths at which the certificate and the CSR of a replaced key may be."""
    options: Sequence[FileOption] = ("certificate", "request")
    members: Mapping[str, object] = item  # the items of key_archive have no ``request``
    variants = [item]
    if item.get("rotation_dir") is not None:
        variants.append({**item, "rotation_dir": None})

    paths = []
    for variant in variants:
        for option in options:
            if members.get(option):
                paths.append(build_predecessor_name(build_base_path(variant, option), key_id))
    return paths


class PredecessorFiles:
    """The files that are named like rotated keys' old versions. Each directory is listed once, for all of its keys."""

    def __init__(self) -> None:
        self._by_directory: dict[str, dict[str, set[str]]] = {}

    def list_candidates(self, item: KeyPaths) -> list[tuple[str, str]]:
        """Return an item's files, as pairs of path and path without suffix. Their content is not checked."""
        candidates = []
        for base_path in dict.fromkeys([os.path.normpath(item["key"]), build_base_path(item, "key")]):
            for path in sorted(self._find(base_path)):
                if os.path.lexists(path):  # it may have been removed since the listing
                    candidates.append((path, base_path))
        return candidates

    def add(self, path: str) -> None:
        """Include a predecessor that the caller has created, possibly after its directory was listed."""
        self._find(path.rpartition(".")[0]).add(path)

    def _find(self, base_path: str) -> set[str]:
        directory, name = os.path.split(base_path)
        if directory not in self._by_directory:
            self._by_directory[directory] = _list_suffixed_files(directory)
        return self._by_directory[directory].setdefault(name, set())


def _list_suffixed_files(directory: str) -> dict[str, set[str]]:
    """Return the paths in a directory that end in a dot and 16 hex digits, by the file name without that suffix."""
    try:
        entries = os.listdir(directory)
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise safe_directories.explain_error(error, directory) from error

    paths: dict[str, set[str]] = {}
    for entry in entries:
        name, _dot, suffix = entry.rpartition(".")
        if _SHORT_KEY_ID.fullmatch(suffix):
            paths.setdefault(name, set()).add(os.path.join(directory, entry))
    return paths


def read_modification_time(path: str) -> str:
    """Return the file's modification time in UTC."""
    timestamp = os.stat(path, follow_symlinks=False).st_mtime
    return times.format_time(datetime.datetime.fromtimestamp(timestamp, datetime.timezone.utc))


def read_pending_switch(state_dir: str, path: str) -> PendingSwitch | None:
    """Return the record of an unfinished activation of a new key at this path, or None.

    The record may have another spelling of the location; see ``PendingSwitch.concerns``.

    Raises:
        StateError: The state file is damaged.
    """
    return _read_switch(os.path.join(state_dir, "rotations"), path)


def read_agreed_switch(state_dir: str, path: str) -> PendingSwitch | None:
    """Return the switch for which this host is ready, or None; otherwise like ``read_pending_switch``."""
    return _read_switch(os.path.join(state_dir, "agreed"), path)


def _read_switch(directory: str, path: str) -> PendingSwitch | None:
    path = state_files.find_spelling(directory, path)
    state_path = state_files.build_path(directory, path)
    state_file = safe_files.read_existing(state_path)
    if state_file is None:
        return None
    try:
        value = canonical.load_object(state_file.content, _FORMAT, _FIELDS)
        if value["key"] != path:
            raise FormatError("it belongs to another key")
        return PendingSwitch(path, check_digest(value["key_id"]), check_digest(value["old_key_id"]))
    except FormatError as error:
        raise StateError(f"{state_path} is damaged ({error}): remove it, reload the services, and run again") from error


def write_pending_switch(state_dir: str, pending: PendingSwitch) -> None:
    """Record durably that a rotation has started to activate its new key."""
    _write_switch(get_pending_switch_path(state_dir, pending.key), pending)


def write_agreed_switch(state_dir: str, agreed: PendingSwitch) -> None:
    """Record durably that this host is ready for a switch, whichever host carries it out."""
    _write_switch(_get_agreed_switch_path(state_dir, agreed.key), agreed)


def remove_agreed_switch(state_dir: str, path: str) -> None:
    """Remove the record of an agreed switch, if this host has one."""
    state_path = _get_agreed_switch_path(state_dir, path)
    if os.path.lexists(state_path):
        safe_files.remove(state_path)


def _get_agreed_switch_path(state_dir: str, path: str) -> str:
    return state_files.build_path(os.path.join(state_dir, "agreed"), path)


def _write_switch(state_path: str, pending: PendingSwitch) -> None:
    safe_files.create_private_directory(os.path.dirname(state_path))
    content = canonical.dumps({"format": _FORMAT, **asdict(pending)})
    safe_files.replace(safe_files.NewFile(state_path, content))


def remove_pending_switch(state_dir: str, path: str) -> None:
    """Remove the state file which records that a rotation is activating a new key at this path."""
    safe_files.remove(get_pending_switch_path(state_dir, path))


@contextmanager
def _open_directories(path: str, new_path: str) -> Iterator[tuple[int, int]]:
    """Yield descriptors of the directories of both paths, and sync the directories afterwards."""
    source_directory = os.path.dirname(path)
    target_directory = os.path.dirname(new_path)
    safe_directories.create_if_missing(target_directory)
    with (
        safe_directories.open_directory(source_directory, for_writing=True) as source,
        safe_directories.open_directory(target_directory, for_writing=True) as target,
    ):
        try:
            yield source, target
            os.fsync(target)
            if source_directory != target_directory:
                os.fsync(source)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def check_reserved_name(path: str, new_path: str) -> None:
    """Raise FileError if ``new_path`` exists, and is neither a hard link to the file at ``path`` nor a copy of it.

    There is a copy if a restore from backup has brought back a file that an earlier rotation had replaced.
    """
    if not os.path.lexists(new_path) or is_same_file(path, new_path):
        return
    are_regular = stat.S_ISREG(os.lstat(path).st_mode) and stat.S_ISREG(os.lstat(new_path).st_mode)
    if not are_regular or safe_files.read_file(path) != safe_files.read_file(new_path):
        remedy = offer("move it away, and keep it", "move_file", path=new_path)
        cause = f"{new_path}: another file has this name, which is reserved for {path}"
        raise FileError(cause, remedy + ": it may be the only copy of a key")


def create_hard_link(path: str, new_path: str) -> None:
    """Create a durable hard link to a file. An existing file at ``new_path`` must be the same file, or a copy.

    Raises:
        FileError: A different file is at ``new_path``.
    """
    name = os.path.basename(path)
    new_name = os.path.basename(new_path)
    with _open_directories(path, new_path) as (source, target):
        try:
            os.link(name, new_name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)
        except FileExistsError:
            if os.path.samestat(_lstat_in_directory(name, source), _lstat_in_directory(new_name, target)):
                return
            check_reserved_name(path, new_path)
            os.unlink(new_name, dir_fd=target)
            os.link(name, new_name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)


def is_same_file(path: str, other_path: str) -> bool:
    """Return whether both paths exist and are hard links to one file."""
    if not os.path.lexists(path) or not os.path.lexists(other_path):
        return False
    return os.path.samestat(os.lstat(path), os.lstat(other_path))


def move(path: str, new_path: str) -> None:
    """Rename a file atomically and durably, replacing any file at ``new_path``."""
    name = os.path.basename(path)
    new_name = os.path.basename(new_path)
    with _open_directories(path, new_path) as (source, target):
        if is_same_file(path, new_path) and _lstat_in_directory(name, source).st_nlink > 1:
            os.unlink(name, dir_fd=source)  # rename(2) would leave both links
        else:
            selinux_labels.label_before_move(source, name, target, new_name)
            os.rename(name, new_name, src_dir_fd=source, dst_dir_fd=target)


def _lstat_in_directory(name: str, directory: int) -> os.stat_result:
    return os.stat(name, dir_fd=directory, follow_symlinks=False)


def get_pending_switch_path(state_dir: str, path: str) -> str:
    """Return the path of the file which records that a rotation is activating a new key at this path."""
    return state_files.build_path(os.path.join(state_dir, "rotations"), path)
