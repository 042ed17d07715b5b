# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a switch that would fail, or that could not keep what a service relies on, before a successor is generated.

Every inspection runs these checks, so they parse a file only if it is unusual. They change nothing and never warn.
"""

from __future__ import annotations

import os
from dataclasses import dataclass

from ..._base.errors import FileError, KeyopsError, OptionError
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.location import KeyLocation, build_predecessor_name
from ..._pki.keys import pem
from ..._protocol.key_rotation import HARD_LINK, MOUNT_POINT, KeyItem
from ..certification import certificate_files, in_place
from ..generation import key_file_warnings
from . import rotation_files, switch_files
from .rotation_files import FileOption
from .store import RotatingStore, Rotation, StoredKey


@dataclass(frozen=True)
class Obstacle:
    """Why a switch is refused. ``kind`` is as ``rename_obstacle`` in a key's inspection."""

    error: KeyopsError
    kind: str | None = None


def find(store: RotatingStore, rotation: Rotation, current: StoredKey) -> Obstacle | None:
    """Return why the key in use, its certificate or its CSR cannot be replaced, or None."""
    item = rotation.item
    key_id = current.facts.key_id
    try:
        store.check_replaceable(rotation, current)
        for option in switch_files.list_public_file_options(item):
            _check_public_file(item, option, key_id)
        if item["rotation_dir"]:  # it or its parent exists (switch_files.check_directories)
            safe_directories.check_writable(os.path.normpath(item["rotation_dir"]))
        unrenamable = list_unrenamable(item, key_id)
    except (FileError, OptionError) as error:
        return Obstacle(error)

    if unrenamable[MOUNT_POINT]:
        return Obstacle(in_place.explain_mount_point(unrenamable[MOUNT_POINT][0]), MOUNT_POINT)
    if unrenamable[HARD_LINK]:
        linked = key_file_warnings.explain_hard_links(unrenamable[HARD_LINK][0])
        return Obstacle(FileError(linked.cause, linked.remedy), HARD_LINK)
    return None


def check(store: RotatingStore, rotation: Rotation, current: StoredKey) -> None:
    """Raise the error of ``find``. A banned key is replaced although its other hard links keep it."""
    obstacle = find(store, rotation, current)
    if obstacle and not (obstacle.kind == HARD_LINK and rotation.is_banned(current.facts.key_id)):
        raise obstacle.error


def list_unrenamable(item: KeyItem, key_id: str) -> dict[str, list[str]]:
    """Return the files of a pair that are mount points, and those with other hard links. A CSR's links do not count."""
    paths = {
        option: switch_files.resolve_public_path(item, option) for option in switch_files.list_public_file_options(item)
    }
    key_file = KeyLocation.of_item(item).file
    if key_file:
        paths = {"key": key_file, **paths}

    found: dict[str, list[str]] = {MOUNT_POINT: [], HARD_LINK: []}
    for option, path in paths.items():
        # An interrupted switch has already linked the file to the name under which it is kept.
        is_kept = rotation_files.is_same_file(path, switch_files.locate_kept_file(item, option, path, key_id))
        kind = in_place.find_rename_obstacle(path, own_links=2 if is_kept else 1)
        if kind and (kind, option) != (HARD_LINK, "request"):
            found[kind].append(path)
    return found


def can_renew(item: KeyItem, key_id: str) -> bool:
    """Return whether the key in use can get a new certificate, under every name that the present one has."""
    path = item["certificate"]
    if not path or os.path.islink(path):
        return False
    try:
        check_writable(path)
        return not in_place.find_rename_obstacle(path) or in_place.is_chosen(safe_files.read_existing(path), key_id)
    except FileError:  # ``find`` has found an obstacle, which the run reports
        return False


def _check_public_file(item: KeyItem, option: FileOption, key_id: str) -> None:
    """Raise FileError if a certificate or CSR cannot be replaced, or if a link to it would keep the old one."""
    declared_path = rotation_files.get_path(item, option)
    path = switch_files.resolve_public_path(item, option)
    check_writable(path)
    if path != declared_path:
        _check_link_target(item, option, path, key_id)
    if os.path.lexists(path):
        check_kept_name(item, option, path, key_id)


def _check_link_target(item: KeyItem, option: FileOption, target: str, key_id: str) -> None:
    """Raise FileError unless a symbolic link's target belongs to this key alone, and can be replaced by renaming."""
    link = rotation_files.get_path(item, option)
    base_path = rotation_files.build_base_path(item, option)
    old_path = build_predecessor_name(base_path, key_id)

    file = certificate_files.read(target)
    is_own = file is not None and bool(file.parts) and file.parts[0].key_id == key_id
    holds_key = file is not None and pem.has_private_key_label(file.file.content)
    if not is_own or holds_key or target == os.path.realpath(old_path):
        raise FileError(
            f"{link}: it is a symbolic link to {target}, which is not overwritten because it is not just this key's "
            f"current {option}; replace the link with a regular file"
        )

    check_writable(base_path)
    directory = os.path.dirname(base_path)
    if not os.path.isdir(directory):
        directory = os.path.dirname(directory)
    if os.stat(directory).st_dev != os.stat(os.path.dirname(target)).st_dev:
        raise FileError(f"{link}: it is a symbolic link to another file system; give {target} as {option}")


def check_kept_name(item: KeyItem, option: FileOption, path: str, key_id: str) -> None:
    """Raise FileError if the name under which a file is kept is taken."""
    rotation_files.check_reserved_name(path, switch_files.locate_kept_file(item, option, path, key_id))


def check_writable(path: str) -> None:
    """Raise FileError unless a file can be written at the path, even in check mode. Its directory may be missing."""
    parent = os.path.dirname(os.path.dirname(path))
    if not os.path.lexists(parent):
        raise FileError(f"{parent}: the directory does not exist; create it first")
    safe_files.check_target(path)
