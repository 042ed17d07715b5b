# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name and move the files of a key that is being rotated, and record a pending switch.

- ``mail.key`` is the key in use, ``mail.key.next`` its successor, and ``mail.key.<16 hex digits>`` a predecessor, named
  by the first digits of its key ID. The certificate and the CSR of each key have the same suffix.
- With ``rotation_dir``, all files except those in use are in that directory.
- If key and certificate share a file, the successor's certificate is separate (``.crt.next``) until the switch.
- ``<state directory>/rotations/<32 hex digits>.json`` records that the successor is being activated, and that the
  services have not been notified yet. It is written before the first file is renamed, and removed last.

Each key has a file name at all times. Each step can be repeated.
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer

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


def build_successor_name(path: str) -> str:
    """Return the path or token label that a rotation's new key, certificate or CSR has until activation."""
    return f"{path}.next"


def build_predecessor_name(path: str, key_id: str) -> str:
    """Return the path or token label under which a replaced key, or its certificate or CSR, is kept."""
    return f"{path}.{key_id[:16]}"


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
    rotation_dir = item.get("rotation_dir")
    if not rotation_dir:
        return path
    parent, name = os.path.split(path)
    return os.path.join(os.path.normpath(rotation_dir), f"{os.path.basename(parent)}_{name}")


def list_public_file_options(item: RotationPaths) -> list[FileOption]:
    """Return which of a key's options ``certificate`` and ``request`` (the CSR) name a separate file."""
    options: list[FileOption] = []
    if item["certificate"] and not key_bundles.is_requested(item):
        options.append("certificate")
    if item["request"]:
        options.append("request")
    return options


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


def check_directories(items: Sequence[RotationPaths]) -> None:
    """Raise OptionError if a key's ``rotation_dir`` (for its old and new files) is unusable, or names clash in it."""
    paths_by_base: dict[str, str] = {}
    for item in items:
        if not item["rotation_dir"]:
            continue
        directory = os.path.normpath(item["rotation_dir"])
        existing = directory if os.path.lexists(directory) else os.path.dirname(directory)
        if not os.path.isabs(directory) or not os.path.isdir(existing):
            raise OptionError(f"rotation_dir: {directory} is not the absolute path of a directory whose parent exists")

        options = list_public_file_options(item)
        if os.path.isabs(item["key"]):
            options.append("key")
        for option in options:
            path = get_path(item, option)
            first_path = paths_by_base.setdefault(build_base_path(item, option), path)
            if first_path != path:
                raise OptionError(f"rotation_dir: {path} and {first_path} need different directories")
            if os.path.lexists(path) and os.stat(os.path.dirname(path)).st_dev != os.stat(existing).st_dev:
                raise OptionError(
                    f"rotation_dir: {directory} is on another file system than {path}; choose a directory on the same "
                    "one"
                )


def list_predecessor_candidates(item: KeyPaths) -> list[tuple[str, str]]:
    """Return the files that are named like a rotated key's old versions, as pairs of path and path without suffix.

    The suffix is a key ID prefix. The files' content is not checked.
    """
    base_paths = [os.path.normpath(item["key"])]
    rotation_path = build_base_path(item, "key")
    if rotation_path not in base_paths:
        base_paths.append(rotation_path)

    candidates = []
    for base_path in base_paths:
        for path in _list_suffixed_files(base_path):
            candidates.append((path, base_path))
    return candidates


def _list_suffixed_files(path: str) -> list[str]:
    """Return the existing paths that consist of ``path``, a dot and 16 hex digits."""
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
        if entry.startswith(prefix) and _SHORT_KEY_ID.fullmatch(entry[len(prefix) :]):
            paths.append(os.path.join(directory, entry))
    return paths


def read_modification_time(path: str) -> str:
    """Return the file's modification time in UTC."""
    timestamp = os.stat(path, follow_symlinks=False).st_mtime
    return times.format_time(datetime.datetime.fromtimestamp(timestamp, datetime.timezone.utc))


def read_pending_switch(state_dir: str, path: str) -> PendingSwitch | None:
    """Return the record of an unfinished activation of a new key at this path, or None.

    Raises:
        StateError: The state file is damaged.
    """
    state_path = get_pending_switch_path(state_dir, path)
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
    state_path = get_pending_switch_path(state_dir, pending.key)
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
        raise FileError(
            f"{new_path}: another file has this name, which is reserved for {path}; {remedy}: it may be the only copy "
            "of a key"
        )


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


def resolve_public_path(item: RotationPaths, option: FileOption) -> str:
    """Return the path of the certificate or CSR in use. For a symbolic link that is its target, so the link is kept.

    Raises:
        FileError: The link is dangling, or another user could redirect it to a file that is then overwritten.
    """
    path = get_path(item, option)
    if not os.path.islink(path):
        return path

    file, path_owners = safe_directories.open_through_links(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    os.close(file)
    target = os.path.realpath(path)
    if path_owners.keys() - {0, os.geteuid()}:
        raise FileError(
            f"{path}: another user could redirect this symbolic link, so it is not written through; give the path of "
            f"the file itself as {option}"
        )
    return target


def preserve_public_files(item: RotationPaths, old_key_id: str) -> None:
    """Link the current certificate and CSR to the paths at which they are kept after the rotation."""
    for option in list_public_file_options(item):
        path = resolve_public_path(item, option)
        if os.path.lexists(path):
            create_hard_link(path, build_predecessor_name(build_base_path(item, option), old_key_id))


def activate_public_files(item: RotationPaths, old_key_id: str) -> None:
    """Move the successor key's certificate and CSR to their final paths, unless that is done already."""
    for option in list_public_file_options(item):
        base_path = build_base_path(item, option)
        next_path = build_successor_name(base_path)
        if not os.path.lexists(next_path):
            continue

        path = resolve_public_path(item, option)
        old_path = build_predecessor_name(base_path, old_key_id)
        if os.path.lexists(path) and not os.path.lexists(old_path) and not is_same_file(path, next_path):
            create_hard_link(path, old_path)  # an interrupted restore has moved the old file back
        move(next_path, path)

    if key_bundles.is_requested(item):
        safe_files.remove(build_successor_name(build_base_path(item, "certificate")))


def complete_switch(item: RotationPaths, pending: PendingSwitch) -> None:
    """Give the certificate and CSR of an activated key file their final paths, also after an interrupted restore."""
    next_path = build_successor_name(build_base_path(item, "key"))
    if is_same_file(next_path, pending.key):
        move(next_path, pending.key)
    # If the activated key already has a successor of its own, the files with the suffix .next are that key's.
    if not os.path.lexists(next_path):
        activate_public_files(item, pending.old_key_id)


def may_change_attributes(file: safe_files.ExistingFile) -> bool:
    """Return whether this process may change the file's mode and owner, and the file has no other hard link."""
    return file.links == 1 and os.geteuid() in (0, file.uid)


def copy_attributes(path: str, next_path: str) -> None:
    """Give a new certificate or CSR the old file's mode, owner, group and extended attributes.

    Symbolic links have none. Another user's file is left unchanged, since its content is public.
    """
    if os.path.islink(path) or os.path.islink(next_path):
        return
    old = safe_files.read_existing(path)
    new = safe_files.read_existing(next_path)
    if old is not None and new is not None and may_change_attributes(new):
        protection = safe_files.choose_replacement_protection(old, None, None, None)
        safe_files.set_attributes(new, **protection, extended_attributes_from=path)


def move(path: str, new_path: str) -> None:
    """Rename a file atomically and durably, replacing any file at ``new_path``."""
    name = os.path.basename(path)
    new_name = os.path.basename(new_path)
    with _open_directories(path, new_path) as (source, target):
        if is_same_file(path, new_path) and _lstat_in_directory(name, source).st_nlink > 1:
            os.unlink(name, dir_fd=source)  # rename(2) would leave both links
        else:
            os.rename(name, new_name, src_dir_fd=source, dst_dir_fd=target)


def _lstat_in_directory(name: str, directory: int) -> os.stat_result:
    return os.stat(name, dir_fd=directory, follow_symlinks=False)


def build_state_file_name(path: str) -> str:
    """Return the name of a state file about the key at this path."""
    digest = hashlib.sha256(os.fsencode(path)).hexdigest()
    return f"{digest[:32]}.json"


def get_pending_switch_path(state_dir: str, path: str) -> str:
    """Return the path of the file which records that a rotation is activating a new key at this path."""
    return os.path.join(state_dir, "rotations", build_state_file_name(path))
