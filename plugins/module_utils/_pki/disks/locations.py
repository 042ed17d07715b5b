# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build and recognize the location that the record of a disk key names: ``luks:<UUID>``."""

from __future__ import annotations

_SCHEME = "luks:"


def build(uuid: str) -> str:
    """Return the location of a volume's disk key."""
    return _SCHEME + uuid


def is_disk(place: str) -> bool:
    """Return whether a record's location is that of a disk key."""
    return place.startswith(_SCHEME)


def read_uuid(place: str) -> str:
    """Return the volume's UUID from the location of a disk key."""
    return place.removeprefix(_SCHEME)
