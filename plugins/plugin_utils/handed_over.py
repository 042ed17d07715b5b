# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Finds the shares that agents have handed over, by the places that they are for.

The statements with the shares are large, and there may be many: they stay in the vault until somebody asks for one of
their shares. Nothing here is verified.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache

from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import (
    HandedShare,
    Handover,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.handovers import Place
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault


class HandedOver:
    """What agents have handed to an agent.

    Args:
        path_of: as for ``handovers.walk_handovers``.
    """

    def __init__(self, vault: Vault, path_of: handovers.PathOf, to_id: str) -> None:
        self._vault, self._path_of, self._to_id = vault, path_of, to_id
        self._signers: set[str] = set()
        self._paths: dict[Place, list[str]] = {}
        # Keys are asked for in the order in which their shares were handed over.
        self._open = lru_cache(maxsize=4)(self._read)

    def add_signers(self, signers: Iterable[str]) -> None:
        """Look at what these agents have handed over, too."""
        for signer in set(signers) - self._signers:
            self._signers.add(signer)
            for path, dummy, handover in handovers.walk_handovers(self._vault, self._path_of, self._to_id, signer):
                for share in handover.shares:
                    self._paths.setdefault(share.place, []).append(path)

    def find(self, place: Place) -> Iterator[tuple[str, bytes, HandedShare]]:
        """Each share of this place, with the signer's ID and the statement."""
        for path in self._paths.get(place, ()):
            envelope, shares = self._open(path)
            yield path.split("/")[3], envelope, shares[place]

    def read(self, places: Iterable[Place]) -> dict[str, list[bytes]]:
        """By signer the statements that have shares of these places."""
        wanted = dict.fromkeys(path for place in places for path in self._paths.get(place, ()))
        statements: dict[str, list[bytes]] = {}
        for path in wanted:
            statements.setdefault(path.split("/")[3], []).append(self._open(path)[0])
        return statements

    def _read(self, path: str) -> tuple[bytes, dict[Place, HandedShare]]:
        envelope = self._vault.read([path])[path]
        return envelope, {share.place: share for share in Handover.read_unverified(envelope).shares}
