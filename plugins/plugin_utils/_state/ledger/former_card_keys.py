# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that a person's replaced card has generated, and whose certificates are still valid.

A new card has the labels of the lost one, so its keys take the former keys' locations. A station uses these labels for
many people, so only the keys of one owner are compared. A rotation destroys the key that it replaces.
"""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._base.locations.location import KeyLocation
from ..vault.contract import Vault
from . import revocable_certificates, standing, unexpired_certificates
from .entries import owner_notes
from .key_evidence import KeyEvidence
from .owner_spellings import normalize


def find(vault: Vault, host: str, owners: Collection[str]) -> dict[str, str]:
    """Return the owner by the ID of each such key. A banned key is left to its incident."""
    owners_by_key = _find_displaced(vault, host, set(map(normalize, owners)))
    if not owners_by_key:
        return {}
    evidence = KeyEvidence(vault, owners_by_key)
    key_ids = owners_by_key.keys() - {rotation.key_id for rotation in evidence.replacements}
    key_ids -= standing.find_banned(vault, key_ids)

    unexpired = unexpired_certificates.read(vault, evidence.archives, key_ids)
    valid_ids = {certificate.key_id for certificate in revocable_certificates.select(vault, unexpired)}
    return {key_id: owners_by_key[key_id] for key_id in sorted(valid_ids)}


def _find_displaced(vault: Vault, host: str, owners: Collection[str]) -> dict[str, str]:
    """Return the owner by the ID of each key on a token whose location has a later key of the same owner."""
    statements = [note for note in owner_notes.read_all(vault) if note.host == host and normalize(note.owner) in owners]
    key_ids_by_location: dict[tuple[str, str], set[str]] = {}
    displaced = {}
    for statement in sorted(statements, key=lambda statement: statement.created):
        text = statement.location.removesuffix(owner_notes.SUCCESSOR_SUFFIX)
        location = KeyLocation.parse(text)
        if location.file:
            continue
        key_ids = key_ids_by_location.setdefault((normalize(statement.owner), location.identity_in_use), set())
        if text == statement.location:  # a successor leaves the key in use where it is
            displaced.update(dict.fromkeys(key_ids, statement.owner))
        key_ids.add(statement.key_id)
        displaced.pop(statement.key_id, None)
    return displaced
