# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store write-offs: an operator's statements that an archived key cannot be recovered. A write-off destroys nothing.

A write-off refers to the key's latest sealed key, so it expires when the key is archived again. If the key can be
recovered after all, the write-off is ignored, and then cancelled by the playbook agents. It never allows a host to
remove its copy.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ..vault import numbered
from ..vault.contract import Vault
from .entries import notes

_FORMAT = "keyops-write-off/1"


def add(vault: Vault, keys: Mapping[str, Sequence[Record]], reason: str) -> None:
    """Record in the vault that an operator accepts that these archived keys can no longer be recovered.

    Nothing is destroyed. An empty ``reason`` withdraws an earlier statement of this kind.

    Args:
        keys: The valid revisions of the archive records, by key ID.
    """
    contents = {key_id: partial(_encode_write_off, key_id, reason) for key_id in keys}
    numbered.add(vault, partial(_build_path, keys), contents)


def read(vault: Vault, keys: Mapping[str, Sequence[Record]]) -> dict[str, str]:
    """Return, by key ID, the reason with which an operator has accepted that an archived key cannot be recovered.

    ``keys`` has the archive records of the keys to look up, by key ID. Keys without such a statement are left out.
    """
    notes_by_key_id = numbered.read(vault, partial(_build_path, keys), keys)

    reasons = {}
    for key_id, contents in notes_by_key_id.items():
        if not contents:
            continue
        note = notes.load(contents[-1], _FORMAT, ("key_id", "reason"))
        if note and note["reason"]:
            reasons[key_id] = escape_controls(note["reason"])
    return reasons


def _encode_write_off(key_id: str, reason: str, _number: int) -> bytes:
    """Encode as JSON an operator's statement that an archived key can no longer be recovered; ``_number`` is unused."""
    return notes.dump(_FORMAT, key_id=key_id, reason=reason)


def _build_path(keys: Mapping[str, Sequence[Record]], key_id: str, number: int) -> str:
    """Return the vault path of an operator's nth statement that an archived key can no longer be recovered.

    The path includes the digest of the key's latest archived copy, taken from its archive records in ``keys``.
    """
    revisions = keys[key_id]
    sealed_key = revisions[-1].sealed_key if revisions else "0"
    return paths.write_off(key_id, sealed_key, number)
