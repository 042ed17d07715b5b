# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host says of its own keys, in a log that others read.

A host can say of any key that it has done something with it. It is believed of a key that it has archived, or that has
proven to sign when this host registered it. Of any other key, the event says whose word it is.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Walked
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def list_event_keys(
    vault: Vault, host: str, keys: Sequence[tuple[str, str]], revisions_by_key: Walked | None = None
) -> list[tuple[str, str]]:
    """The pairs of an event of this host, key ID and what the host says of the key, in the order of ``keys``."""
    key_ids = [key_id for key_id, _text in keys]
    own_key_ids = find_keys_of_host(vault, host, key_ids, revisions_by_key)

    event_keys = []
    for key_id, text in keys:
        if key_id in own_key_ids:
            event_keys.append((key_id, text))
        else:
            event_keys.append((key_id, mark_claim(text)))
    return event_keys


def mark_claim(text: str) -> str:
    """The words of an event about a key that the vault does not know as this host's."""
    return f"the host says: {text}"


def find_keys_of_host(
    vault: Vault, host: str, key_ids: Iterable[str], revisions_by_key: Walked | None = None
) -> set[str]:
    """Those that this host has registered or archived.

    Args:
        walked: the revisions of some keys, where they were read already.
    """
    candidates = sorted(set(key_ids))
    if not candidates:
        return set()

    revisions = dict(revisions_by_key or {})
    unread = [key_id for key_id in candidates if key_id not in revisions]
    revisions.update(records.walk(vault, unread))
    registering_hosts = signing_register.hosts_of(vault, candidates)

    own_key_ids = set()
    for key_id in candidates:
        archiving_hosts = {revision.host for revision in records.list_valid(revisions[key_id])}
        if host == registering_hosts.get(key_id) or host in archiving_hosts:
            own_key_ids.add(key_id)
    return own_key_ids


def was_at(vault: Vault, host: str, key_id: str, key: str) -> bool:
    """Whether the vault knows a key as one that was at this reference, or was generated as a successor there."""
    revisions = records.read_valid(vault, [key_id])[key_id]
    locations = [signing_register.find_place(vault, key_id)]
    for revision in revisions:
        if revision.host == host:
            locations.append(revision.place)

    name_in_rotation_dir = "_".join(key.split("/")[-2:])
    for location in locations:
        if key in (location, location.replace(".next", "")):
            return True
        if location.endswith(f"/{name_in_rotation_dir}.next"):
            return True
    return False
