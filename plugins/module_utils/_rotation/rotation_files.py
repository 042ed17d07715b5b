# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files of a key that is being rotated, and what is remembered of it.

- ``mail.key`` is the key that is in use, ``mail.key.next`` its successor, ``mail.key.<16 hex digits>`` a predecessor,
  named by the first digits of its key ID. The certificate and the request of each have the same ending.
- With ``rotation_dir``, all but the files in use are in that directory (``aside``).
- Where key and certificate share a file, the successor and its certificate (``.crt.next``) are two until the switch.
- ``<state folder>/rotations/<32 hex digits>.json`` says that the successor has taken its place and that the services
  have not been told yet. It is written before the first file changes its name, and goes last.

At every moment each key has a name. Each step can be done twice.
"""

from __future__ import annotations

import datetime
import hashlib
import os
import re
import stat
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from typing import Any, Literal, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    OptionError,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles

_FORMAT = "keyops-rotation/1"
_FIELDS = {"key": str, "key_id": str, "old_key_id": str}
_OLD = re.compile(r"[0-9a-f]{16}")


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
class Begun:
    """A successor that takes, or has taken, its place; the members are those of the format."""

    key: str
    key_id: str
    old_key_id: str


def next_of(path: str) -> str:
    """Where the successor is until it takes its place."""
    return f"{path}.next"


def old_of(path: str, key_id: str) -> str:
    """Where a predecessor is kept."""
    return f"{path}.{key_id[:16]}"


def get_path(item: KeyPaths, option: FileOption) -> str:
    """Return the path in one of the item's options. The caller has checked that the option is set."""
    paths: Mapping[str, Any] = item
    return paths[option]


def aside(item: KeyPaths, option: FileOption) -> str:
    """What ``next_of`` and ``old_of`` extend for the ``key``, ``certificate`` or ``request`` of an item."""
    path = os.path.normpath(get_path(item, option))
    if option == "certificate" and key_bundles.is_wanted(item):
        path += ".crt"
    rotation_dir = item.get("rotation_dir")
    if not rotation_dir:
        return path
    parent, name = os.path.split(path)
    return os.path.join(os.path.normpath(rotation_dir), f"{os.path.basename(parent)}_{name}")


def list_public(item: RotationPaths) -> list[FileOption]:
    """Which of ``certificate`` and ``request`` are files of their own."""
    options: Sequence[FileOption] = ("request",) if key_bundles.is_wanted(item) else ("certificate", "request")
    return [option for option in options if item[option]]


def list_old_public_files(item: KeyPaths, key_id: str) -> list[str]:
    """Return the paths at which the certificate and the CSR of a predecessor may be."""
    options: Sequence[FileOption] = ("certificate", "request")
    members: Mapping[str, object] = item  # the items of key_archive have no ``request``
    paths = []
    for rotation_dir in dict.fromkeys([item.get("rotation_dir"), None]):
        located: KeyPaths = {**item, "rotation_dir": rotation_dir}
        paths += [old_of(aside(located, option), key_id) for option in options if members.get(option)]
    return paths


def check_directories(items: Sequence[RotationPaths]) -> None:
    """Raise OptionError unless each file has a name of its own in its ``rotation_dir``, and can be renamed there."""
    taken: dict[str, str] = {}
    for item in items:
        if not item["rotation_dir"]:
            continue
        directory = os.path.normpath(item["rotation_dir"])
        existing = directory if os.path.lexists(directory) else os.path.dirname(directory)
        if not os.path.isabs(directory) or not os.path.isdir(existing):
            raise OptionError(f"rotation_dir: {directory} is not the absolute path of a directory whose parent exists")
        options = list_public(item)
        if os.path.isabs(item["key"]):
            options.append("key")
        for option in options:
            path = get_path(item, option)
            if taken.setdefault(aside(item, option), path) != path:
                raise OptionError(f"rotation_dir: {path} and {taken[aside(item, option)]} need different directories")
            if os.path.lexists(path) and os.stat(os.path.dirname(path)).st_dev != os.stat(existing).st_dev:
                raise OptionError(
                    f"rotation_dir: {directory} is on another file system than {path}; choose a directory on the same "
                    "one"
                )


def list_olds(item: KeyPaths) -> list[tuple[str, str]]:
    """Files with the names of predecessors, each with the path that it extends; predecessors.py says which are."""
    paths = dict.fromkeys((os.path.normpath(item["key"]), aside(item, "key")))
    return [(old, path) for path in paths for old in _list_olds(path)]


def _list_olds(path: str) -> list[str]:
    folder, name = os.path.split(path)
    try:
        names = os.listdir(folder)
    except FileNotFoundError:
        return []
    except OSError as error:
        raise safe_directories.explain_error(error, folder) from error
    begin = f"{name}."
    return [
        os.path.join(folder, candidate)
        for candidate in sorted(names)
        if candidate.startswith(begin) and _OLD.fullmatch(candidate[len(begin) :])
    ]


def read_modified(path: str) -> str:
    """When its content was last changed, by the file system (UTC)."""
    changed = os.stat(path, follow_symlinks=False).st_mtime
    return times.write_time(datetime.datetime.fromtimestamp(changed, datetime.timezone.utc))


def read_begun(state_dir: str, path: str) -> Begun | None:
    """What has begun with the key of this path, or None.

    Raises:
        StateError: the file is damaged.
    """
    place = _find_place(state_dir, path)
    existing = safe_files.read_existing(place)
    if existing is None:
        return None
    try:
        value = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        if value["key"] != path:
            raise FormatError("it belongs to another key")
        return Begun(path, check_digest(value["key_id"]), check_digest(value["old_key_id"]))
    except FormatError as error:
        raise StateError(f"{place} is damaged ({error}): remove it, reload the services, and run again") from error


def write_begun(state_dir: str, begun: Begun) -> None:
    """Remember it, durably."""
    place = _find_place(state_dir, begun.key)
    safe_files.make_private_folder(os.path.dirname(place))
    safe_files.replace(safe_files.NewFile(place, canonical.dumps({"format": _FORMAT, **asdict(begun)})))


def forget(state_dir: str, path: str) -> None:
    """The services have been told."""
    safe_files.remove(_find_place(state_dir, path))


@contextmanager
def _open_both(path: str, name: str) -> Iterator[tuple[int, int]]:
    """The directories of a file and of its new name, which are on disk afterwards."""
    safe_directories.make_missing(os.path.dirname(name))
    with (
        safe_directories.opened(os.path.dirname(path), to_write=True) as source,
        safe_directories.opened(os.path.dirname(name), to_write=True) as target,
    ):
        try:
            yield source, target
            os.fsync(target)
            if os.path.dirname(path) != os.path.dirname(name):
                os.fsync(source)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def keep(path: str, name: str) -> None:
    """Give the file a second name, durably. A file that has the name already must be the same one, or a copy of it.

    A copy is there when a restore of files has brought back what an earlier rotation had replaced.

    Raises:
        FileError: another file has the name.
    """
    first = os.path.basename(path)
    second = os.path.basename(name)
    with _open_both(path, name) as (source, target):
        try:
            os.link(first, second, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)
        except FileExistsError as error:
            both = _read_status(first, source), _read_status(second, target)
            if os.path.samestat(*both):
                return
            is_regular = all(stat.S_ISREG(status.st_mode) for status in both)
            if not is_regular or safe_files.read_file(path) != safe_files.read_file(name):
                raise FileError(
                    f"{name}: another file has this name, which is reserved for {path}; move it away, and keep it: it "
                    "may be the only copy of a key"
                ) from error
            os.unlink(second, dir_fd=target)
            os.link(first, second, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)


def keep_public(item: RotationPaths, old_key_id: str) -> None:
    """Give certificate and request the second names under which they stay."""
    for option in list_public(item):
        path = get_path(item, option)
        if os.path.lexists(path):
            keep(path, old_of(aside(item, option), old_key_id))


def move_public(item: RotationPaths) -> None:
    """Give the successor's certificate and request their names, unless they have them."""
    for option in list_public(item):
        if os.path.lexists(next_of(aside(item, option))):
            move(next_of(aside(item, option)), get_path(item, option))
    if key_bundles.is_wanted(item):
        safe_files.remove(next_of(aside(item, "certificate")))


def is_ours(file: safe_files.ExistingFile) -> bool:
    """Whether this process may change the file's protection, and changes no other name's with it."""
    return file.links == 1 and os.geteuid() in (0, file.uid)


def protect_next(path: str, next_path: str) -> None:
    """Give the successor of a certificate or request the old file's mode, owner, group and extended attributes.

    A symbolic link has none of its own. A file of another user stays as that user has put it there: it is public.
    """
    if os.path.islink(path) or os.path.islink(next_path):
        return
    old = safe_files.read_existing(path)
    coming = safe_files.read_existing(next_path)
    if old is not None and coming is not None and is_ours(coming):
        safe_files.set_attributes(coming, **safe_files.choose_next_protection(old, None, None, None), like=path)


def move(path: str, name: str) -> None:
    """Give the file its name, durably and at once, whatever had it."""
    with _open_both(path, name) as (source, target):
        os.rename(os.path.basename(path), os.path.basename(name), src_dir_fd=source, dst_dir_fd=target)


def _read_status(name: str, folder: int) -> os.stat_result:
    return os.stat(name, dir_fd=folder, follow_symlinks=False)


def note_name(path: str) -> str:
    """The name of a file in the state folder that says something of the key at this path."""
    return f"{hashlib.sha256(os.fsencode(path)).hexdigest()[:32]}.json"


def _find_place(state_dir: str, path: str) -> str:
    return os.path.join(state_dir, "rotations", note_name(path))
