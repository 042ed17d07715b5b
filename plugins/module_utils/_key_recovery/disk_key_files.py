# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover a disk key into a file with its text alone: cryptsetup would read a line feed as part of the key."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._disks import disk_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists, WrongKeyRecovered
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer


def is_present(path: str, key_id: str) -> bool:
    """Return whether the file has this disk key, or False if it is missing. Raise KeyExists for any other content."""
    existing = safe_files.read_existing(path)
    if existing is None:
        return False
    if key_id_of_private_key(disk_key.derive_key_object(existing.content)) != key_id:
        remedy = offer("move it away, and run again", "move_file", path=path)
        raise KeyExists(f"{path} does not hold the disk key {key_id[:16]}..., and is not overwritten; {remedy}")
    return True


def read_text(key: PrivateKey | None) -> bytes:
    """Return the disk key inside a recovered key, after verifying its hash."""
    text = disk_key.extract(key.pkcs8) if key else None
    if text is None:
        remedy = offer("Find out who wrote its record, and request another key of the volume", "investigate")
        raise WrongKeyRecovered(f"the key's record names a LUKS volume, but the key has no disk key in it. {remedy}")
    return text
