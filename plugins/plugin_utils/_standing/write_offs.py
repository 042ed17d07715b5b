# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notes that an operator has given up a key that nobody can recover. A write-off destroys nothing.

It names the key's latest sealed key, so it ends when the key is archived again. It is ignored while the key is
recoverable, and it never lets a host remove its copy.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-write-off/1"


def add(vault: Vault, keys: Mapping[str, Sequence[Record]], reason: str) -> None:
    """Write off keys; ``keys`` has their valid revisions by key ID."""
    vault.create(
        {
            _locate(key_id, revisions): notes.dump(_FORMAT, key_id=key_id, reason=reason)
            for key_id, revisions in keys.items()
        }
    )


def read(vault: Vault, keys: Mapping[str, Sequence[Record]]) -> dict[str, str]:
    """Return the reason for each of these keys that has a write-off."""
    names = {_locate(key_id, revisions): key_id for key_id, revisions in keys.items()}
    try:
        objects = vault.read(names) if names else {}
    except VaultForbidden:  # the policies of the first release do not cover write-offs
        return {}
    reasons = {}
    for path, content in objects.items():
        if note := notes.load(content, _FORMAT, ("key_id", "reason")):
            reasons[names[path]] = show(note["reason"])
    return reasons


def _locate(key_id: str, revisions: Sequence[Record]) -> str:
    return paths.write_off(key_id, revisions[-1].sealed_key if revisions else "0")
