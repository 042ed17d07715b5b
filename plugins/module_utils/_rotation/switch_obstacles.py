# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a switch that would fail, or that could not keep what a service relies on, before a successor is generated.

Every inspection runs these checks, so they parse a file only if it is unusual. They change nothing and never warn.
"""

from __future__ import annotations

import grp
import os
import pwd
import stat
from collections.abc import Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_owners, safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import key_file_warnings
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    MAX_KEY_FILE_SIZE,
    choose_next_protection,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files, switch_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.rotation_files import FileOption
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
)


def find(item: KeyItem, key_id: str) -> str | None:
    """Return the message with which ``check`` refuses the switch, or None."""
    try:
        check(item, key_id)
    except (FileError, OptionError) as error:
        return str(error)
    return None


def check(item: KeyItem, key_id: str) -> None:
    """Raise FileError or OptionError if the files of the key in use, ``key_id``, cannot be switched."""
    if not reference.is_token(item["key"]):
        _check_key_file(item, key_id)
    for option in switch_files.list_public_file_options(item):
        _check_public_file(item, option, key_id)
    if item["rotation_dir"]:  # it or its parent exists (switch_files.check_directories)
        safe_directories.check_writable(os.path.normpath(item["rotation_dir"]))


def _check_key_file(item: KeyItem, key_id: str) -> None:
    """Raise an error if a key file cannot be replaced, or if its access, its links or a certificate would be lost."""
    path = reference.parse_path(item["key"]).path
    file = safe_files.read_existing(path, MAX_KEY_FILE_SIZE)
    if file is None:
        raise FileError(f"{path}: another process has removed the key; {offer('run again', 'repeat')}")

    may_hold_certificate = not key_bundles.is_requested(item) and b"CERTIFICATE-" in pem.normalize_text(file.content)
    if may_hold_certificate and certificate_files.read_key_certificates(path, key_id, None):
        raise OptionError(f"{path}: it also holds the certificate, which would be lost; give it as certificate")

    _check_writable(path)
    try:
        _check_access(item, file)
        if key_bundles.is_keystore(file.content):
            key_bundles.import_keystores().check_password(item["passphrase"])
    except (FileError, OptionError) as error:
        raise type(error)(f"{path}: {error}") from error
    _check_names(item, "key", path, key_id)


def _check_access(item: KeyItem, file: safe_files.ExistingFile) -> None:
    """Raise an error unless the successor can get the access that the item sets, or else that of the key file."""
    mode = read_mode(item["mode"]) if item["mode"] else None
    if mode is None and file.mode & stat.S_IROTH:
        raise OptionError(key_file_warnings.explain_public_mode(file.mode))

    _check_account_exists("owner", item["owner"], pwd.getpwnam)
    _check_account_exists("group", item["group"], grp.getgrnam)
    file_owners.check_may_chown(*file_owners.find_owner_ids(item["owner"], item["group"]))

    protection = choose_next_protection(file, mode, item["owner"], item["group"])
    if protection["owner"] is None:
        raise FileError(f"only root can give the new key its owner {file.owner}; use become, or give another as owner")

    group_reads = (mode or file.mode) & stat.S_IRGRP
    is_group_kept = protection["group"] is not None or (mode is not None and _inherits_group(item, file))
    if group_reads and not is_group_kept:
        raise FileError(
            f"this user cannot give the new key its group {file.group}; use become, or give another as group"
        )


def _check_account_exists(option: str, name: str | None, get_entry: Callable[[str], object]) -> None:
    """Raise FileError if a user or group name is unknown, even in check mode, in which file_owners.py only warns."""
    if name is None or name.isdigit():
        return
    try:
        get_entry(name)
    except KeyError as error:
        raise FileError(f"{option}: {name!r} does not exist on this host; create it first") from error


def _inherits_group(item: KeyItem, file: safe_files.ExistingFile) -> bool:
    """Return whether the successor gets the key file's group from the directory in which it is generated."""
    directory = os.path.dirname(rotation_files.build_base_path(item, "key"))
    if not os.path.isdir(directory):
        return False
    status = os.stat(directory)
    return bool(status.st_mode & stat.S_ISGID) and status.st_gid == file.gid


def _check_public_file(item: KeyItem, option: FileOption, key_id: str) -> None:
    """Raise FileError if a certificate or CSR cannot be replaced, or if a link to it would keep the old one."""
    declared_path = rotation_files.get_path(item, option)
    path = switch_files.resolve_public_path(item, option)
    _check_writable(path)
    if path != declared_path:
        _check_link_target(item, option, path, key_id)
    if os.path.lexists(path):
        _check_names(item, option, path, key_id)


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

    _check_writable(base_path)
    directory = os.path.dirname(base_path)
    if not os.path.isdir(directory):
        directory = os.path.dirname(directory)
    if os.stat(directory).st_dev != os.stat(os.path.dirname(target)).st_dev:
        raise FileError(f"{link}: it is a symbolic link to another file system; give {target} as {option}")


def _check_names(item: KeyItem, option: FileOption, path: str, key_id: str) -> None:
    """Raise FileError if the name under which a file is kept is taken, or a key or certificate has other hard links."""
    base_path = rotation_files.build_base_path(item, option)
    old_path = build_predecessor_name(base_path, key_id)
    rotation_files.check_reserved_name(path, old_path)

    status = os.lstat(path)
    if option == "request" or not stat.S_ISREG(status.st_mode) or status.st_nlink == 1:
        return
    # An interrupted switch has already linked the file to the name under which it is kept.
    own_links = 2 if rotation_files.is_same_file(path, old_path) else 1
    if status.st_nlink > own_links:
        remedy = offer(key_file_warnings.explain_hard_links(), "remove_links", path=path)
        raise FileError(f"{path}: {remedy}")


def _check_writable(path: str) -> None:
    """Raise FileError unless a file can be written at the path, even in check mode. Its directory may be missing."""
    parent = os.path.dirname(os.path.dirname(path))
    if not os.path.lexists(parent):
        raise FileError(f"{parent}: the directory does not exist; create it first")
    safe_files.check_target(path)
