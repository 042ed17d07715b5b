# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the permanent bans of compromised keys in the vault.

Any object at a key's ban path counts as a ban, so an attacker cannot cancel a ban by damaging it.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import BannedRefused, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-ban/1"


def find(vault: Vault | None, key_ids: Iterable[str | None]) -> frozenset[str]:
    """Return the IDs of the given keys that are banned as compromised; none without a vault."""
    key_ids_by_path = {paths.ban(key_id): key_id for key_id in key_ids if key_id}
    if not vault:
        return frozenset()
    return frozenset(key_ids_by_path[path] for path in vault.exists(key_ids_by_path))


def read_times(vault: Vault, key_ids: Iterable[str]) -> dict[str, datetime.datetime]:
    """Return, by key ID, when each of the given keys that are banned was banned. A damaged ban counts as new."""
    key_ids_by_path = {paths.ban(key_id): key_id for key_id in key_ids}
    ban_times = {}
    for path, content in vault.read(key_ids_by_path).items():
        ban_times[key_ids_by_path[path]] = _read_time(content)
    return ban_times


def _read_time(content: bytes) -> datetime.datetime:
    """Return the creation time in a ban, or the present time if it has none."""
    note = notes.load(content, _FORMAT, ("key_id", "reason", "host"))
    try:
        return times.parse(note["created"] if note else "")
    except FormatError:
        return times.now()


def list_all(vault: Vault) -> frozenset[str]:
    """Return the IDs of all keys that are banned as compromised."""
    ban_paths = paging.walk_paths(vault, paths.ban(""))
    return frozenset(path.rpartition("/")[2] for path in ban_paths)


def list_for_host(vault: Vault, host: str) -> set[str]:
    """Return the IDs of the keys that were banned because this host was compromised."""
    ban_paths = map(paths.ban, list_all(vault))
    ban_notes = notes.read(vault, ban_paths, _FORMAT, ("key_id", "reason", "host"))
    return {note["key_id"] for note in ban_notes if note["host"] == host}


def add(vault: Vault, hosts: Mapping[str, str], reason: str) -> None:
    """Ban compromised keys permanently.

    Args:
        hosts: By ID of each key to ban, the compromised host that had it, or an empty string.
    """
    objects = {}
    for key_id, host in hosts.items():
        objects[paths.ban(key_id)] = notes.dump(_FORMAT, key_id=key_id, reason=reason, host=host)
    vault.create(objects)


def require_not_banned(vault: Vault | None, keys: Mapping[str, str | None]) -> None:
    """Raise BannedRefused if one of the keys is banned as compromised; ``keys`` has the key IDs by key location."""
    banned = find(vault, keys.values())
    descriptions = []
    for location, key_id in keys.items():
        if key_id and key_id in banned:
            descriptions.append(f"{escape_controls(location)} (key {key_id[:16]}...)")
    if descriptions:
        remedy = offer("run the playbook keyops.lifecycle.rotate", "run", playbook="rotate")
        raise BannedRefused(
            f"{', '.join(descriptions)}: reported as compromised, and permanently banned. Replace it: for keys in "
            f"keyops_keys, {remedy}"
        )


def parse(content: bytes) -> dict[str, str] | None:
    """Return the ``key_id``, ``reason``, ``host`` and ``created`` of a stored ban, or None if it is damaged."""
    return notes.load(content, _FORMAT, ("key_id", "reason", "host"))
