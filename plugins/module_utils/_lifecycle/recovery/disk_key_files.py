# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover a disk key into a file with its text alone: cryptsetup would read a line feed as part of the key."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import KeyExists, WrongKeyRecovered
from ..._base.fs import safe_files
from ..._base.model import PrivateKey
from ..._base.remedies import offer
from ..._custody.release.approved_keys import RecoveredKey
from ..._custody.release.pending_requests import PendingRecovery
from ..._pki.disks import disk_key
from ..._pki.keys import reference
from ..._protocol.approvals import KeysRequest
from ..._protocol.key_recovery import KeyItem
from . import recovered_certificates, recovered_files
from .store import InstallingStore, KeyToInstall


class DiskKeyFiles(InstallingStore):
    """The items of ``keys`` that are disk keys. Their records identify them, since their locations are any paths."""

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the file has this disk key, or False if it is missing; raise KeyExists for other content."""
        path, _entry = reference.parse_path_and_name(item["key"])
        key_id = item["key_id"]
        existing = safe_files.read_existing(path)
        if existing is None:
            recovered_certificates.check_target(path, item, new_directory)
            return False
        if not disk_key.has_key_id(existing.content, key_id):
            remedy = offer("move it away, and run again", "move_file", path=path)
            raise KeyExists(f"{path} does not hold the disk key {key_id[:16]}..., and is not overwritten", remedy)
        return True

    def prepare_installation(self, key_id: str, pending: PendingRecovery, relay: KeysRequest) -> RecoveredKey:
        """Decrypt a key, and verify the disk key in it before any key is written."""
        recovered = super().prepare_installation(key_id, pending, relay)
        _read_text(recovered.key)
        return recovered

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Write each disk key to a new file that only its owner can read."""
        files = []
        for key in keys:
            path = reference.find_file(key.item["key"])
            files.append(
                safe_files.NewFile(path, _read_text(key.plaintext), 0o600, key.item["owner"], key.item["group"])
            )
        recovered_files.write_new(files)


def _read_text(key: PrivateKey | None) -> bytes:
    """Return the disk key inside a recovered key, after verifying its hash."""
    text = disk_key.extract(key.pkcs8) if key else None
    if text is None:
        remedy = offer("Find out who wrote its record, and request another key of the volume", "investigate")
        raise WrongKeyRecovered("the key's record names a LUKS volume, but the key has no disk key in it", remedy)
    return text
