# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Spare a server the requests for objects that rarely exist, such as the bans of all people's keys.

If one question has many such paths, one listing rules most of them out. It is as fresh as their own requests would
have been, and is never kept. Where the credential may not list, every path is asked: a denial never means "none".
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from .....module_utils._base.errors import VaultForbidden
from .....module_utils._base.formats import paths
from ..contract import Paths

#: The segment that follows each of these names a key, a certificate or an owner. The first match applies.
_PREFIXES = (
    paths.BANS,
    paths.DEPARTED_KEYS,
    paths.OWNER_STATES,
    paths.FREEZES,
    paths.REVOKED,
    paths.REPORTED_REVOCATIONS,
    paths.DESTROYED,
)
#: Fewer subjects are asked at once over the usual number of connections, so a listing would only add a round trip.
MIN_SUBJECTS = 17


class RareObjects:
    """The rare objects of one open vault. ``list_level`` yields the names directly below a prefix."""

    def __init__(self, list_level: Callable[[str], Iterator[str]]) -> None:
        self._list_level = list_level
        self._forbidden: set[str] = set()

    def drop_missing(self, asked: Paths) -> Paths:
        """Return the paths without those that a listing shows to be missing."""
        paths_by_prefix: dict[str, Paths] = {}
        for path in asked:
            prefix = next(filter(path.startswith, _PREFIXES), None)
            if prefix and prefix not in self._forbidden:
                paths_by_prefix.setdefault(prefix, []).append(path)

        missing: set[str] = set()
        for prefix, below in paths_by_prefix.items():
            missing.update(self._find_missing(prefix, below))
        return [path for path in asked if path not in missing]

    def _find_missing(self, prefix: str, asked: Paths) -> Paths:
        subjects_by_path = {path: path.removeprefix(prefix).partition("/")[0] for path in asked}
        count = len(set(subjects_by_path.values()))
        if count < MIN_SUBJECTS:
            return []
        try:
            names = list(self._list_level(prefix))
        except VaultForbidden:
            self._forbidden.add(prefix)
            return []
        listed = {name.removesuffix("/") for name in names}
        return [path for path, subject in subjects_by_path.items() if subject not in listed]
