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
    options: list[FileOption] = []
    if item["certificate"] and not key_bundles.is_wanted(item):
        options.append("certificate")
    if item["request"]:
        options.append("request")
    return options


def list_old_public_files(item: KeyPaths, key_id: str) -> list[str]:
    """Return the paths at which the certificate and the CSR of a predecessor may be."""
    options: Sequence[FileOption] = ("certificate", "request")
    members: Mapping[str, object] = item  # the items of key_archive have no ``request``
    variants = [item]
    if item.get("rotation_dir") is not None:
        variants.append({**item, "rotation_dir": None})

    paths = []
    for variant in variants:
        for option in options:
            if members.get(option):
                paths.append(old_of(aside(variant, option), key_id))
    return paths


def check_directories(items: Sequence[RotationPaths]) -> None:
    """Raise OptionError unless each file has a name of its own in its ``rotation_dir``, and can be renamed there."""
    paths_by_base: dict[str, str] = {}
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
            first_path = paths_by_base.setdefault(aside(item, option), path)
            if first_path != path:
                raise OptionError(f"rotation_dir: {path} and {first_path} need different directories")
            if os.path.lexists(path) and os.stat(os.path.dirname(path)).st_dev != os.stat(existing).st_dev:
                raise OptionError(
                    f"rotation_dir: {directory} is on another file system than {path}; choose a directory on the same "
                    "one"
                )


def list_olds(item: KeyPaths) -> list[tuple[str, str]]:
    """Files with the names of predecessors, each with the path that it extends; predecessors.py says which are."""
    base_paths = [os.path.normpath(item["key"])]
    rotation_path = aside(item, "key")
    if rotation_path not in base_paths:
        base_paths.append(rotation_path)

    candidates = []
    for base_path in base_paths:
        for path in _list_olds(base_path):
            candidates.append((path, base_path))
    return candidates


def _list_olds(path: str) -> list[str]:
    directory, name = os.path.split(path)
    try:
        entries = os.listdir(directory)
    except FileNotFoundError:
        return []
    except OSError as error:
        raise safe_directories.explain_error(error, directory) from error

    prefix = f"{name}."
    paths = []
    for entry in sorted(entries):
        if entry.startswith(prefix) and _OLD.fullmatch(entry[len(prefix) :]):
            paths.append(os.path.join(directory, entry))
    return paths


def read_modified(path: str) -> str:
    """When its content was last changed, by the file system (UTC)."""
    timestamp = os.stat(path, follow_symlinks=False).st_mtime
    return times.write_time(datetime.datetime.fromtimestamp(timestamp, datetime.timezone.utc))


def read_begun(state_dir: str, path: str) -> Begun | None:
    """What has begun with the key of this path, or None.

    Raises:
        StateError: the file is damaged.
    """
    state_path = _find_place(state_dir, path)
    state_file = safe_files.read_existing(state_path)
    if state_file is None:
        return None
    try:
        value = canonical.load_object(state_file.content, _FORMAT, _FIELDS)
        if value["key"] != path:
            raise FormatError("it belongs to another key")
        return Begun(path, check_digest(value["key_id"]), check_digest(value["old_key_id"]))
    except FormatError as error:
        raise StateError(f"{state_path} is damaged ({error}): remove it, reload the services, and run again") from error


def write_begun(state_dir: str, pending: Begun) -> None:
    """Remember it, durably."""
    state_path = _find_place(state_dir, pending.key)
    safe_files.make_private_folder(os.path.dirname(state_path))
    content = canonical.dumps({"format": _FORMAT, **asdict(pending)})
    safe_files.replace(safe_files.NewFile(state_path, content))


def forget(state_dir: str, path: str) -> None:
    """The services have been told."""
    safe_files.remove(_find_place(state_dir, path))


@contextmanager
def _open_both(path: str, new_path: str) -> Iterator[tuple[int, int]]:
    """The directories of a file and of its new name, which are on disk afterwards."""
    source_directory = os.path.dirname(path)
    target_directory = os.path.dirname(new_path)
    safe_directories.make_missing(target_directory)
    with (
        safe_directories.opened(source_directory, to_write=True) as source,
        safe_directories.opened(target_directory, to_write=True) as target,
    ):
        try:
            yield source, target
            os.fsync(target)
            if source_directory != target_directory:
                os.fsync(source)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def keep(path: str, new_path: str) -> None:
    """Give the file a second name, durably. A file that has the name already must be the same one, or a copy of it.

    A copy is there when a restore of files has brought back what an earlier rotation had replaced.

    Raises:
        FileError: another file has the name.
    """
    name = os.path.basename(path)
    new_name = os.path.basename(new_path)
    with _open_both(path, new_path) as (source, target):
        try:
            os.link(name, new_name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)
        except FileExistsError as error:
            status = _read_status(name, source)
            other_status = _read_status(new_name, target)
            if os.path.samestat(status, other_status):
                return
            are_regular = stat.S_ISREG(status.st_mode) and stat.S_ISREG(other_status.st_mode)
            if not are_regular or safe_files.read_file(path) != safe_files.read_file(new_path):
                raise FileError(
                    f"{new_path}: another file has this name, which is reserved for {path}; move it away, and keep it: "
                    "it may be the only copy of a key"
                ) from error
            os.unlink(new_name, dir_fd=target)
            os.link(name, new_name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)


def keep_public(item: RotationPaths, old_key_id: str) -> None:
    """Give certificate and request the second names under which they stay."""
    for option in list_public(item):
        path = get_path(item, option)
        if os.path.lexists(path):
            keep(path, old_of(aside(item, option), old_key_id))


def move_public(item: RotationPaths) -> None:
    """Give the successor's certificate and request their names, unless they have them."""
    for option in list_public(item):
        next_path = next_of(aside(item, option))
        if os.path.lexists(next_path):
            move(next_path, get_path(item, option))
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
    new = safe_files.read_existing(next_path)
    if old is not None and new is not None and is_ours(new):
        protection = safe_files.choose_next_protection(old, None, None, None)
        safe_files.set_attributes(new, **protection, like=path)


def move(path: str, new_path: str) -> None:
    """Give the file its name, durably and at once, whatever had it."""
    with _open_both(path, new_path) as (source, target):
        os.rename(os.path.basename(path), os.path.basename(new_path), src_dir_fd=source, dst_dir_fd=target)


def _read_status(name: str, directory: int) -> os.stat_result:
    return os.stat(name, dir_fd=directory, follow_symlinks=False)


def note_name(path: str) -> str:
    """The name of a file in the state folder that says something of the key at this path."""
    digest = hashlib.sha256(os.fsencode(path)).hexdigest()
    return f"{digest[:32]}.json"


def _find_place(state_dir: str, path: str) -> str:
    return os.path.join(state_dir, "rotations", note_name(path))
