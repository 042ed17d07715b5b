# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate an age identity file: its first identity is the key in use, and the others are its predecessors.

The successor is an ordinary key file until the switch, which adds it at the top and only then removes that file.
"""

from __future__ import annotations

from ..._base.errors import FileError, KeyExists
from ..._base.fs import safe_files
from ..._base.remedies import offer
from ..._lifecycle.key_access import age_files
from ..._lifecycle.key_access.key_files import choose_next_protection, load_validated, read_facts, read_mode
from ..._lifecycle.key_access.key_removal import Permit
from ..._lifecycle.rotation import rotation_files
from ..._lifecycle.rotation.rotation_files import PendingSwitch
from ..._lifecycle.rotation.store import Rotation, StoredKey
from ..files.rotation import FileRotation


class AgeRotation(FileRotation):
    """The age identity files of one call."""

    def list_predecessors(self, rotation: Rotation) -> list[StoredKey]:
        """Return the identities that are not in use; none if the item names one identity instead of the file."""
        file = age_files.read(rotation.location)
        if file.file is None or file.path != rotation.location:
            return []
        modified = rotation_files.read_modification_time(file.path)
        identities = [StoredKey(location, key.facts, modified) for location, key in file.keys.items()]
        return identities if file.unsupported_in_use else identities[1:]

    def list_predecessor_ids(self, rotation: Rotation) -> set[str]:
        """Take the IDs from the identities."""
        return {key.facts.key_id[:16] for key in self.list_predecessors(rotation)}

    def check_replaceable(self, rotation: Rotation, current: StoredKey) -> None:
        """Check also that the identity in use is of the type that would replace it."""
        _require_supported_in_use(age_files.read(rotation.location))
        super().check_replaceable(rotation, current)

    def check_successor(self, rotation: Rotation, successor: StoredKey) -> None:
        """Check also that age can use the successor."""
        super().check_successor(rotation, successor)
        if successor.facts.algorithm != "x25519":
            raise _explain_wrong_successor(successor.location)

    def prepare_successor(self, rotation: Rotation, current: StoredKey, successor: StoredKey) -> None:
        """Do nothing, since no service reads the successor's own file."""

    def activate_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Make the successor the file's first identity."""
        item = rotation.item
        file = age_files.read(rotation.location)
        _require_supported_in_use(file)
        successor, _loaded = load_validated(rotation.successor_location, None)
        if successor.facts.key_id != switch.key_id:
            raise _explain_wrong_successor(rotation.successor_location)
        mode = read_mode(item["mode"]) if item["mode"] else None
        file.add([successor], [], choose_next_protection(file.file, mode, item["owner"], item["group"]))

    def complete_activation(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Remove the successor's own file if the identity file has its key."""
        successor = read_facts(rotation.successor_location, None)
        if successor and rotation.locate_predecessor(successor.key_id) in age_files.read(rotation.location).keys:
            safe_files.remove(rotation.successor_location)

    def remove_predecessor(self, rotation: Rotation, key: StoredKey, permit: Permit) -> None:
        """Refuse: finishing a rotation removes only signing keys."""
        raise AssertionError("an age identity decrypts, so only private_key removes it")


def _require_supported_in_use(file: age_files.IdentityFile) -> None:
    line = file.unsupported_in_use
    if line:
        remedy = offer(
            "Remove the old X25519 identities instead (docs/how-to/disks-and-age.md#removing-identities). "
            "To use X25519 again, move that line to the end",
            "correct",
        )
        cause = f"line {line.number} is in use, and is {line.problem}"
        raise FileError(f"{file.path}: it is not rotated, because {cause}", remedy)


def _explain_wrong_successor(path: str) -> KeyExists:
    remedy = offer("move it away", "move_file", path=path)
    return KeyExists(f"{path}: it is not the expected x25519 key", remedy)
