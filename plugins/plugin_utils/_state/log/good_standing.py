# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remember on the controller which keys were in good standing, for a run in which the vault does not answer.

Such a key was neither banned nor revoked, had the archive that it needs, and its host was in service. Each is an empty
file (docs/formats.md). A directory that this user cannot change counts as empty, since nothing could be erased there.
So an error of the file system only takes the memory away, and is not reported.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from ....module_utils._base.formats import canonical
from ..vault.controller_state import get_state_directory


class Holder(NamedTuple):
    """What must be unchanged at a location."""

    key_id: str
    owner: str


class Memory:
    """The keys of one host, as the last runs with the vault at an address have seen them."""

    def __init__(self, address: str, host: str) -> None:
        """Read the memory."""
        self._directory = _locate() / _hash(address, host)
        self._names: set[str] = set()
        if os.access(self._directory, os.R_OK | os.W_OK | os.X_OK):
            with contextlib.suppress(FileNotFoundError):  # an incident has just erased it
                self._names = set(os.listdir(self._directory))

    def __bool__(self) -> bool:
        """Return whether it has any key."""
        return bool(self._names)

    def has(self, location: str, holder: Holder) -> bool:
        """Return whether this key was in good standing at a location."""
        return _name(location, holder) in self._names

    def update(self, holders: Mapping[str, Holder | None]) -> None:
        """Replace what is known about these locations. None means that it has no key in good standing."""
        prefixes = set(map(_hash, holders))
        wanted = {_name(location, holder) for location, holder in holders.items() if holder}
        outdated = {name for name in self._names - wanted if name.partition("-")[0] in prefixes}
        with contextlib.suppress(OSError):
            for name in outdated:
                (self._directory / name).unlink(missing_ok=True)
            if wanted - self._names:
                get_state_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
                self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            for name in wanted - self._names:
                (self._directory / name).touch(mode=0o600)

    def erase(self) -> None:
        """Forget all keys of the host."""
        shutil.rmtree(self._directory, ignore_errors=True)


def erase_all() -> None:
    """Forget the keys of all hosts and vaults, before a run withdraws its trust from any."""
    shutil.rmtree(_locate(), ignore_errors=True)


def _locate() -> Path:
    return get_state_directory() / "standing"


def _name(location: str, holder: Holder) -> str:
    return f"{_hash(location)}-{_hash(*holder)}"


def _hash(*texts: str) -> str:
    return canonical.hash_bytes(os.fsencode("\0".join(texts)))[:32]
