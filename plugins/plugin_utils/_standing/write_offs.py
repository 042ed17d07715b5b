# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notes that an operator has given up a key that nobody can recover. A write-off destroys nothing.

It names the key's latest sealed key, so it ends when the key is archived again. It is ignored, and then ended by
the playbook agents, if the key can be recovered after all. It never lets a host remove its copy.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-write-off/1"


def add(vault: Vault, keys: Mapping[str, Sequence[Record]], reason: str) -> None:
    """Write off keys; ``keys`` has their valid revisions by key ID. An empty reason ends their write-offs."""
    contents = {key_id: partial(_dump, key_id, reason) for key_id in keys}
    numbered.add(vault, partial(_locate, keys), contents)


def read(vault: Vault, keys: Mapping[str, Sequence[Record]]) -> dict[str, str]:
    """Return the reason for each of these keys that has a write-off."""
    try:
        notes_by_key_id = numbered.read(vault, partial(_locate, keys), keys)
    except VaultForbidden:  # the server policies of the first release do not cover write-offs
        return {}

    reasons = {}
    for key_id, contents in notes_by_key_id.items():
        if not contents:
            continue
        note = notes.load(contents[-1], _FORMAT, ("key_id", "reason"))
        if note and note["reason"]:
            reasons[key_id] = show(note["reason"])
    return reasons


def _dump(key_id: str, reason: str, _number: int) -> bytes:
    return notes.dump(_FORMAT, key_id=key_id, reason=reason)


def _locate(keys: Mapping[str, Sequence[Record]], key_id: str, number: int) -> str:
    revisions = keys[key_id]
    sealed_key = revisions[-1].sealed_key if revisions else "0"
    return paths.write_off(key_id, sealed_key, number)
