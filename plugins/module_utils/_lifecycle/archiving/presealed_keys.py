# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a key's sealed form on its host from before its import into a token until the vault has it.

An imported key never leaves its token, so it is sealed first. The file has what the vault will get: ciphertext that
only a quorum can decrypt. It is removed once the host has a receipt for it, so that no share outlives a handover.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, field
from typing import TYPE_CHECKING

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.key_archive import RelayedKey

if TYPE_CHECKING:
    from ..._custody.sealing.sealed_keys import RecoveryGroup

_FORMAT = "keyops-presealed/1"
_FIELDS = {"place": str, "settings": str, "accepted": list, "sealed": dict, "digest": str}
_MAX_SIZE = 16 * 1024 * 1024


@dataclass(frozen=True)
class PresealedKey:
    """A sealed key that the vault may not have yet.

    Attributes:
        place: The key's location.
        settings: The result of ``hash_settings``.
        accepted: The tests that the imported key may fail.
        sealed: The sealed key and shares, without an answer to a challenge.
    """

    place: str
    settings: str
    accepted: list[str]
    sealed: RelayedKey = field(repr=False)


def hash_settings(key_owner: str, groups: Iterable[RecoveryGroup]) -> str:
    """Return a digest of everything in a record with which the shares must agree."""
    described = []
    for group in groups:
        agents = [canonical.hash_bytes(agent.encryption_certificate) for agent in group.agents]
        described.append({"name": group.name, "threshold": group.threshold, "agents": agents})
    return canonical.hash_bytes(canonical.dumps({"key_owner": key_owner, "groups": described}))


def write(state_dir: str, key: PresealedKey) -> None:
    """Store a sealed key durably."""
    path = _build_path(state_dir, key.sealed["key_id"])
    content = canonical.dumps({"format": _FORMAT, "digest": _hash(key), **asdict(key)})
    safe_files.create_private_directory(state_dir)
    safe_files.create_private_directory(os.path.dirname(path))
    safe_files.replace(safe_files.NewFile(path, content))


def read(state_dir: str, key_id: str) -> PresealedKey | None:
    """Return the waiting sealed form of a key, or None; raise StateError if it is damaged."""
    path = _build_path(state_dir, key_id)
    existing = safe_files.read_existing(path, _MAX_SIZE)
    if existing is None:
        return None
    try:
        members = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        key = PresealedKey(members["place"], members["settings"], members["accepted"], members["sealed"])
        # Only its agent could notice a damaged share later.
        if _hash(key) != members["digest"] or key.sealed.get("key_id") != key_id:
            raise FormatError("it does not match its digest or its name")
    except FormatError as error:
        raise StateError(f"{path}: this sealed key is damaged ({error}); delete the file, and run again") from error
    return key


def remove(state_dir: str, key_id: str) -> None:
    """Remove the waiting sealed form of a key, if there is one."""
    path = _build_path(state_dir, key_id)
    if os.path.lexists(path):
        safe_files.remove(path)


def remove_if_archived(state_dir: str, key_id: str, sealed_key: str) -> None:
    """Remove the waiting sealed form of a key if it has the digest that the key's receipt names."""
    key = read(state_dir, key_id)
    if key and key.sealed["digest"] == sealed_key:
        remove(state_dir, key_id)


def list_unimported(state_dir: str, location: str, present_ids: Collection[str | None]) -> list[str]:
    """Return the IDs of the keys that were sealed for a location, and that its token does not have."""
    directory = os.path.dirname(_build_path(state_dir, ""))
    if not os.path.isdir(directory):
        return []
    key_ids = []
    for name in os.listdir(directory):
        key_id = name.removesuffix(".json")
        key = None if key_id in present_ids else read(state_dir, key_id)
        if key and key.place == location:
            key_ids.append(key_id)
    return key_ids


def _hash(key: PresealedKey) -> str:
    return canonical.hash_bytes(canonical.dumps(asdict(key)))


def _build_path(state_dir: str, key_id: str) -> str:
    return os.path.join(state_dir, "presealed", f"{key_id}.json")
