# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a recovery moves a key, or only adds a copy. A key is expected at one location of a host.

A key stays expected at a declared location, so a copy elsewhere never hides that it is missing there.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from ..._base.locations import spellings
from ..._base.locations.location import KeyLocation


def is_declared_move(earlier: str, destination: str, declared: Sequence[str]) -> bool:
    """Return whether the inventory declares a key's destination, and no longer its earlier location."""
    return _is_declared(destination, declared) and not _is_declared(earlier, declared)


def has_left(earlier: str, declared: Sequence[str]) -> bool:
    """Return whether a key's earlier location is an undeclared file that this host no longer has."""
    path = KeyLocation.parse(earlier).file
    return path is not None and not _is_declared(earlier, declared) and not os.path.lexists(path)


def _is_declared(location: str, declared: Sequence[str]) -> bool:
    """Return whether a location is that of a declared key, or of its successor or predecessor."""
    key = KeyLocation.parse(KeyLocation.parse(location).declared_key)
    stored = [key.normal_form, KeyLocation.parse(key.without_rotation_suffix).normal_form]
    return bool(spellings.match(declared, stored))
