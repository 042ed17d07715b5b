# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that are banned for good. Any object under a key's name is a ban, so nobody lifts one by damaging it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import BannedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-ban/1"


def find(vault: Vault | None, key_ids: Iterable[str | None]) -> frozenset[str]:
    """Those that are banned; none without a vault."""
    key_ids_by_path = {paths.ban(key_id): key_id for key_id in key_ids if key_id}
    if not vault:
        return frozenset()
    return frozenset(key_ids_by_path[path] for path in vault.exists(key_ids_by_path))


def list_all(vault: Vault) -> frozenset[str]:
    """Every banned key."""
    ban_paths = paging.walk_paths(vault, paths.ban(""))
    return frozenset(path.rpartition("/")[2] for path in ban_paths)


def list_of_host(vault: Vault, host: str) -> set[str]:
    """The keys that were banned because this host was compromised."""
    ban_paths = map(paths.ban, list_all(vault))
    ban_notes = notes.read(vault, ban_paths, _FORMAT, ("key_id", "reason", "host"))
    return {note["key_id"] for note in ban_notes if note["host"] == host}


def add(vault: Vault, hosts: Mapping[str, str], reason: str) -> None:
    """Ban keys; ``hosts`` has by key ID the compromised host that it was on, or an empty text."""
    objects = {}
    for key_id, host in hosts.items():
        objects[paths.ban(key_id)] = notes.dump(_FORMAT, key_id=key_id, reason=reason, host=host)
    vault.create(objects)


def refuse(vault: Vault | None, keys: Mapping[str, str | None]) -> None:
    """Raise BannedRefused if one of these is banned; ``keys`` has key IDs by where the keys are."""
    banned = find(vault, keys.values())
    descriptions = []
    for location, key_id in keys.items():
        if key_id and key_id in banned:
            descriptions.append(f"{show(location)} (key {key_id[:16]}...)")
    if descriptions:
        raise BannedRefused(
            f"{', '.join(descriptions)}: reported as compromised, and permanently banned. Replace it: for keys in "
            "keyops_keys, run the playbook keyops.lifecycle.rotate"
        )
