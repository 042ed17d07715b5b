# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the heads of the event log that a run's tasks have seen, so that its result needs no request to the vault."""

from __future__ import annotations

import os

from ...module_utils._base.formats import canonical
from ...module_utils._pki.statements.codec import Head
from .._state.vault.contract import Vault
from . import run_notes

_TOPIC = "log heads"


def note(vault: Vault) -> None:
    """Note the last head that a task has written or checked in this vault, if any."""
    head = vault.evidence.last_seen
    if head and head.number:
        address = canonical.hash_bytes(os.fsencode(vault.address))[:16]
        run_notes.add(_TOPIC, f"{address} {head.number} {head.digest}.")


def find_newest() -> Head | None:
    """Return the newest head, unless they are of several vaults: a head does not name its vault."""
    addresses = set()
    heads = []
    for text in run_notes.read(_TOPIC):
        if text.endswith("."):  # otherwise its writer was killed
            address, number, digest = text.removesuffix(".").split()
            addresses.add(address)
            heads.append(Head(int(number), digest))
    if len(addresses) != 1:
        return None
    return max(heads, key=lambda head: head.number)
