# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name and find the state files that concern one key location. Each has that location as its member ``key``."""

from __future__ import annotations

import functools
import glob
import hashlib
import os

from ..._base.errors import FileError, FormatError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._base.locations import spellings
from ..._base.locations.location import KeyLocation


def build_path(directory: str, location: str) -> str:
    """Return the path of the state file about the key at this location."""
    digest = hashlib.sha256(os.fsencode(location)).hexdigest()
    return os.path.join(directory, f"{digest[:32]}.json")


def find_spelling(directory: str, location: str) -> str:
    """Return the spelling of a location under which it has a state file; the given one if it has none."""
    if os.path.lexists(build_path(directory, location)):
        return location
    return spellings.choose(location, list_other_spellings(directory, location)) or location


def list_other_spellings(directory: str, location: str) -> list[str]:
    """Return the other locations with the same identity that have state files.

    One may be that of another token with the same label, so only its key IDs prove that a file concerns this key.
    """
    parsed = KeyLocation.parse(location)
    if parsed.file is not None:
        return []

    identity = parsed.identity
    others = []
    for path in sorted(glob.glob(os.path.join(glob.escape(directory), "*.json"))):
        try:
            other, other_identity = _read_location(path)
        except (FileError, FormatError):
            continue  # a damaged file is reported for the location after which it is named
        if other_identity == identity and other != location:
            others.append(other)
    return others


@functools.cache  # The file is named after its location, which therefore never changes.
def _read_location(path: str) -> tuple[str, str]:
    """Return the location that a state file concerns, and its identity."""
    value = canonical.loads(safe_files.read_file(path))
    location = value.get("key") if isinstance(value, dict) else None
    if not isinstance(location, str) or build_path(os.path.dirname(path), location) != path:
        raise FormatError("it belongs to another key")
    return location, KeyLocation.parse(location).identity
