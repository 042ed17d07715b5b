# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge recovered keys into age identity files. Each file is written once, and keeps its other lines."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base import messages
from ..._base.errors import OptionError
from ..._base.formats import age_locations
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._base.remedies import Remedy
from ..._lifecycle.key_access import age_files
from ..._lifecycle.key_access.key_files import choose_next_protection, read_mode
from ..._lifecycle.recovery import recovered_certificates, recovered_files
from ..._lifecycle.recovery.store import InstallingStore, KeyToInstall
from ..._protocol.key_recovery import KeyItem


class IdentityTargets(InstallingStore):
    """The items of ``keys`` that are recovered into age identity files."""

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the item's file has its identity; raise an error if it has not, and cannot take it."""
        path = recovered_files.read_path(item)
        location = age_locations.locate(item["key"], item["key_id"])
        if age_locations.is_identity(item["key"]) and item["key"] != location:
            raise OptionError(f"keys: {item['key']} is not the location of this identity; give the path of the file")
        file = age_files.read(location)
        if file.find(location):
            return True
        if file.file:
            file.check_writable()
        recovered_certificates.check_target(path, item, new_directory)
        return False

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Add the identities that come into use at the top of their files, and the others at the end."""
        keys_by_path: dict[str, list[KeyToInstall]] = {}
        for key in sorted(keys, key=_rank, reverse=True):
            keys_by_path.setdefault(age_locations.get_file(key.item["key"]), []).append(key)

        for path, file_keys in keys_by_path.items():
            file = age_files.read(path)
            # Another run may have added some.
            missing = [key for key in file_keys if not file.find(age_locations.locate(path, key.item["key_id"]))]
            first = _choose_first(file, missing)
            first_ids = {key.facts.key_id for key in first}
            last = [key.plaintext for key in missing if key.item["key_id"] not in first_ids]
            file.add(first, last, _choose_protection(file, file_keys[0].item))
            if first and file.unsupported_in_use:
                cause = f"{path}: line {file.unsupported_in_use.number} stays the identity in use"
                recovered = age_locations.locate(path, first[0].facts.key_id)
                remedy = Remedy(f"To use {recovered} instead, move its line to the top")
                messages.report(Message("recovered-identity-not-in-use", cause, remedy, place=path))


def _choose_first(file: age_files.IdentityFile, keys: Sequence[KeyToInstall]) -> list[PrivateKey]:
    """Return the identities for the top of a file: the one that was in use, below the successors of the first one."""
    first = [key.plaintext for key in keys if key.is_in_use]
    others = [key for key in keys if not key.is_in_use]
    for key in sorted(others, key=lambda key: len(key.predecessors)):  # each follows those that it has succeeded
        current = first[0] if first else file.find(file.path)
        if current and current.facts.key_id in key.predecessors:
            first.insert(0, key.plaintext)
    return first


def _rank(key: KeyToInstall) -> tuple[bool, str]:
    record = key.recovered.record
    return record.place.endswith(age_locations.FIRST), record.created


def _choose_protection(file: age_files.IdentityFile, item: KeyItem) -> safe_files.Protection:
    """Return the item's owner and group. Its mode has a default, so a file with identities keeps its own."""
    mode = None if file.keys else read_mode(item["mode"])
    return choose_next_protection(file.file, mode, item["owner"], item["group"])
