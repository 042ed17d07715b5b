# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the notes about compromised CAs.

A taint notes that a CA's certificate was revoked for compromise. The index leads from key identifiers to the keys of
the CAs that a ban or a taint may concern. certificate_standing.py evaluates both.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping

from .....module_utils._base.formats import canonical, paths
from ...vault.contract import Vault
from . import notes

_INDEX_FORMAT = "keyops-affected-ca/1"
_TAINT_FORMAT = "keyops-tainted-ca/1"
_KEY_ID = re.compile("[0-9a-f]{64}")


def add_to_index(vault: Vault, key_ids: Mapping[str, str]) -> None:
    """Add CAs to the index. ``key_ids`` has the ID of each CA's key, by key identifier."""
    vault.create({_build_path(ca_id): notes.dump(_INDEX_FORMAT, key_id=key_id) for ca_id, key_id in key_ids.items()})


def add_taints(vault: Vault, key_ids: Iterable[str]) -> None:
    """Note that a certificate of each of these CA keys was revoked for compromise."""
    vault.create({paths.tainted_ca(key_id): notes.dump(_TAINT_FORMAT) for key_id in key_ids})


def read_index(vault: Vault, ca_ids: Collection[str]) -> dict[str, str]:
    """Return the key ID of each CA that has a well-formed entry, by key identifier."""
    if not ca_ids:
        return {}
    ca_ids_by_path = {_build_path(ca_id): ca_id for ca_id in ca_ids}
    key_ids = {}
    for path, content in vault.read(ca_ids_by_path).items():
        note = notes.load(content, _INDEX_FORMAT, ("key_id",))
        if note and _KEY_ID.fullmatch(note["key_id"]):
            key_ids[ca_ids_by_path[path]] = note["key_id"]
    return key_ids


def _build_path(ca_id: str) -> str:
    return paths.affected_ca(canonical.hash_bytes(ca_id.encode("utf-8", "surrogatepass")))
