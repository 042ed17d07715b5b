# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the paths of a switch to a successor key, and move the certificate and the CSR along with the key.

rotation_files.py defines the names. Each step can be repeated.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from ..._base.errors import FileError, OptionError
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.location import KeyLocation, build_predecessor_name, build_successor_name
from ..._pki.ca import ca_history
from ..._protocol.key_rotation import KeyItem
from ..certification import certificate_files
from ..key_access import key_bundles
from . import rotation_files
from .rotation_files import FileOption, RotationPaths


def list_public_file_options(item: RotationPaths) -> list[FileOption]:
    """Return which of a key's options ``certificate`` and ``request`` (the CSR) name a separate file."""
    options: list[FileOption] = []
    if item["certificate"] and not key_bundles.is_requested(item):
        options.append("certificate")
    if item["request"]:
        options.append("request")
    return options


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
            path = rotation_files.get_path(item, option)
            first_path = paths_by_base.setdefault(rotation_files.build_base_path(item, option), path)
            if first_path != path:
                raise OptionError(f"rotation_dir: {path} and {first_path} need different directories")
            if os.path.lexists(path) and os.stat(os.path.dirname(path)).st_dev != os.stat(existing).st_dev:
                raise OptionError(
                    f"rotation_dir: {directory} is on another file system than {path}; choose a directory on the same "
                    "one"
                )


def resolve_public_path(item: RotationPaths, option: FileOption) -> str:
    """Return the path of the certificate or CSR in use. For a symbolic link that is its target, so the link is kept.

    Raises:
        FileError: The link is dangling, or another user could redirect it to a file that is then overwritten.
    """
    path = rotation_files.get_path(item, option)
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


def locate_kept_file(item: RotationPaths, option: FileOption, path: str, old_key_id: str) -> str:
    """Return the path at which the file in use, ``path``, is kept after the rotation.

    A former key that a backup has brought back already has its certificate and CSR under its ID. Those in use are a
    later key's, and are kept under that key's ID.
    """
    base_path = rotation_files.build_base_path(item, option)
    old_path = build_predecessor_name(base_path, old_key_id)
    if option == "key" or not os.path.lexists(old_path) or rotation_files.is_same_file(path, old_path):
        return old_path
    file = certificate_files.read(path)
    key_ids = [part.key_id for part in file.parts] if file else []
    if not key_ids or old_key_id in key_ids:
        return old_path
    return build_predecessor_name(base_path, key_ids[0])


def preserve_public_files(item: RotationPaths, old_key_id: str) -> None:
    """Link the current certificate and CSR to the paths at which they are kept after the rotation."""
    for option in list_public_file_options(item):
        path = resolve_public_path(item, option)
        if os.path.lexists(path):
            rotation_files.create_hard_link(path, locate_kept_file(item, option, path, old_key_id))


def note_former_ca_key(item: KeyItem, switch: rotation_files.PendingSwitch) -> None:
    """Record where a CA's old key is kept, unless it is a file in the directory that the CA searches anyway."""
    path = item["certificate"]
    location = KeyLocation.of_item(item)
    if not path or (location.file and not item["rotation_dir"]):
        return
    file = certificate_files.read(path, item["passphrase"])
    # Basic constraints prove nothing: openssl marks a server's self-signed certificate as a CA's by default.
    key_usage = file.certificates[0].key_usage if file and file.certificates else None
    if item["usage"] != "certificate_signing" and "keyCertSign" not in (key_usage or ()):
        return
    option: FileOption = "key" if key_bundles.is_requested(item) else "certificate"
    kept = ca_history.KeptKey(
        key_id=switch.old_key_id,
        successor=switch.key_id,
        item_certificate=os.path.basename(path),
        certificate=build_predecessor_name(rotation_files.build_base_path(item, option), switch.old_key_id),
        rotation_dir=item["rotation_dir"] or "",
    )
    ca_history.note_kept_key(path, kept)


def activate_public_files(item: RotationPaths, old_key_id: str) -> None:
    """Move the successor key's certificate and CSR to their final paths, unless that is done already."""
    for option in list_public_file_options(item):
        base_path = rotation_files.build_base_path(item, option)
        next_path = build_successor_name(base_path)
        if not os.path.lexists(next_path):
            continue

        path = resolve_public_path(item, option)
        old_path = locate_kept_file(item, option, path, old_key_id)
        if os.path.lexists(path) and not os.path.lexists(old_path) and not rotation_files.is_same_file(path, next_path):
            rotation_files.create_hard_link(path, old_path)  # an interrupted restore has moved the old file back
        rotation_files.move(next_path, path)

    if key_bundles.is_requested(item):
        safe_files.remove(build_successor_name(rotation_files.build_base_path(item, "certificate")))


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
