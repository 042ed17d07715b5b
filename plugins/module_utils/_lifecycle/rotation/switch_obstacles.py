# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a switch that would fail, or that could not keep what a service relies on, before a successor is generated.

Every inspection runs these checks, so they parse a file only if it is unusual. They change nothing and never warn.
"""

from __future__ import annotations

import os
import stat

from ..._base.errors import FileError, KeyopsError, OptionError
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.location import build_predecessor_name
from ..._pki.keys import pem
from ..._protocol.key_rotation import KeyItem
from ..certification import certificate_files
from ..generation import key_file_warnings
from . import rotation_files, switch_files
from .rotation_files import FileOption
from .store import RotatingStore, Rotation, StoredKey


def find(store: RotatingStore, rotation: Rotation, current: StoredKey) -> KeyopsError | None:
    """Return the error with which ``check`` refuses the switch, or None."""
    try:
        check(store, rotation, current)
    except (FileError, OptionError) as error:
        return error
    return None


def check(store: RotatingStore, rotation: Rotation, current: StoredKey) -> None:
    """Raise FileError or OptionError if the key in use, its certificate or its CSR cannot be replaced."""
    item = rotation.item
    store.check_replaceable(rotation, current)
    for option in switch_files.list_public_file_options(item):
        _check_public_file(item, option, current.facts.key_id)
    if item["rotation_dir"]:  # it or its parent exists (switch_files.check_directories)
        safe_directories.check_writable(os.path.normpath(item["rotation_dir"]))


def can_renew(item: KeyItem) -> bool:
    """Return whether the key in use can get a new certificate, under every name that the present one has."""
    path = item["certificate"]
    if not path or os.path.islink(path):
        return False
    try:
        check_writable(path)
        existing = safe_files.read_existing(path)
    except FileError:  # ``check`` has found an obstacle, which the run reports
        return False
    return existing is None or existing.links == 1


def _check_public_file(item: KeyItem, option: FileOption, key_id: str) -> None:
    """Raise FileError if a certificate or CSR cannot be replaced, or if a link to it would keep the old one."""
    declared_path = rotation_files.get_path(item, option)
    path = switch_files.resolve_public_path(item, option)
    check_writable(path)
    if path != declared_path:
        _check_link_target(item, option, path, key_id)
    if os.path.lexists(path):
        check_names(item, option, path, key_id)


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


def check_names(item: KeyItem, option: FileOption, path: str, key_id: str) -> None:
    """Raise FileError if the name under which a file is kept is taken, or a key or certificate has other hard links."""
    old_path = switch_files.locate_kept_file(item, option, path, key_id)
    rotation_files.check_reserved_name(path, old_path)

    status = os.lstat(path)
    if option == "request" or not stat.S_ISREG(status.st_mode) or status.st_nlink == 1:
        return
    # An interrupted switch has already linked the file to the name under which it is kept.
    own_links = 2 if rotation_files.is_same_file(path, old_path) else 1
    if status.st_nlink > own_links:
        linked = key_file_warnings.explain_hard_links(path)
        raise FileError(linked.cause, linked.remedy)


def check_writable(path: str) -> None:
    """Raise FileError unless a file can be written at the path, even in check mode. Its directory may be missing."""
    parent = os.path.dirname(os.path.dirname(path))
    if not os.path.lexists(parent):
        raise FileError(f"{parent}: the directory does not exist; create it first")
    safe_files.check_target(path)
