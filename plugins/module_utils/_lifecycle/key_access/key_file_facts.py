# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the attributes of a key file that a policy has rules for. The key is not decrypted."""

from __future__ import annotations

from ..._base.errors import KeyopsError, KeyUnreadable
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation
from ..._pki.keys import file as key_file
from ..._pki.keys import reference
from ..._protocol.key_storage import UNKNOWN_FILE, KeyFileFacts


def read(location: str) -> KeyFileFacts:
    """Return the attributes of the key file at a location. They are unknown without a readable file."""
    if not KeyLocation.parse(location).capabilities.has_permissions:
        return UNKNOWN_FILE
    try:
        existing = safe_files.read_key_file(reference.parse_path(location).path)
    except KeyopsError:  # the code that uses the key reports the cause
        return UNKNOWN_FILE
    if existing is None:
        return UNKNOWN_FILE

    try:
        encrypted = key_file.is_encrypted(existing.content)
    except KeyUnreadable:  # such as an age identity file
        encrypted = None
    return KeyFileFacts(mode=existing.mode, owner=existing.owner, group=existing.group, encrypted=encrypted)
