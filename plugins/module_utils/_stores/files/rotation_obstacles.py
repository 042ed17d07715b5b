# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to replace a key file if that would fail, or would lose what a service relies on (switch_obstacles.py)."""

from __future__ import annotations

import grp
import os
import pwd
import stat
from collections.abc import Callable

from ..._base.errors import FileError, OptionError
from ..._base.fs import file_owners, safe_files
from ..._base.remedies import offer
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.generation import key_file_warnings
from ..._lifecycle.key_access import key_bundles
from ..._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE, choose_next_protection, read_mode
from ..._lifecycle.rotation import rotation_files, switch_obstacles
from ..._pki.keys import pem, reference
from ..._protocol.key_rotation import KeyItem


def check_key_file(item: KeyItem, key_id: str) -> None:
    """Raise an error if a key file cannot be replaced, or if its access or a certificate would be lost."""
    path = reference.parse_path(item["key"]).path
    file = safe_files.read_existing(path, MAX_KEY_FILE_SIZE)
    if file is None:
        raise FileError(f"{path}: another process has removed the key", offer("run again", "repeat"))

    may_hold_certificate = not key_bundles.is_requested(item) and b"CERTIFICATE-" in pem.normalize_text(file.content)
    if may_hold_certificate and certificate_files.read_key_certificates(path, key_id, None):
        raise OptionError(f"{path}: it also holds the certificate, which would be lost; give it as certificate")

    switch_obstacles.check_writable(path)
    if not item["mode"] and file.mode & stat.S_IROTH:
        public = key_file_warnings.explain_public_mode(path, file.mode)
        raise OptionError(public.cause, public.remedy)
    try:
        _check_access(item, file)
        if key_bundles.is_keystore(file.content):
            key_bundles.import_keystores().check_password(item["passphrase"])
    except (FileError, OptionError) as error:
        raise type(error)(f"{path}: {error.cause}", error.remedy) from error
    switch_obstacles.check_kept_name(item, "key", path, key_id)


def _check_access(item: KeyItem, file: safe_files.ExistingFile) -> None:
    """Raise an error unless the successor can get the access that the item sets, or else that of the key file."""
    mode = read_mode(item["mode"]) if item["mode"] else None

    check_accounts(item)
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


def check_accounts(item: KeyItem) -> None:
    """Raise FileError if the owner or the group of an item does not exist."""
    _check_account_exists("owner", item["owner"], pwd.getpwnam)
    _check_account_exists("group", item["group"], grp.getgrnam)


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
