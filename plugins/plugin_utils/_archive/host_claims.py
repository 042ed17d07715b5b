# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host says of its own keys, in a log that others read.

A host can say of any key that it has done something with it. It is believed of a key that it has archived, or that has
proven to sign when this host registered it. Of any other key, the event says whose word it is.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Walked
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def list_event_keys(
    vault: Vault, host: str, keys: Sequence[tuple[str, str]], walked: Walked | None = None
) -> list[tuple[str, str]]:
    """The pairs of an event of this host, key ID and what the host says of the key, in the order of ``keys``."""
    own = find_keys_of_host(vault, host, (key_id for key_id, dummy in keys), walked)
    return [(key_id, text if key_id in own else mark_claim(text)) for key_id, text in keys]


def mark_claim(text: str) -> str:
    """The words of an event about a key that the vault does not know as this host's."""
    return f"the host says: {text}"


def find_keys_of_host(vault: Vault, host: str, key_ids: Iterable[str], walked: Walked | None = None) -> set[str]:
    """Those that this host has registered or archived.

    Args:
        walked: the revisions of some keys, where they were read already.
    """
    wanted = sorted(set(key_ids))
    if not wanted:
        return set()
    known = walked or {}
    known = {**known, **records.walk(vault, [key_id for key_id in wanted if key_id not in known])}
    registered = signing_register.hosts_of(vault, wanted)
    archived = {
        key_id: {revision.host for revision in known[key_id] if isinstance(revision, Record)} for key_id in wanted
    }
    return {key_id for key_id in wanted if host == registered.get(key_id) or host in archived[key_id]}


def was_at(vault: Vault, host: str, key_id: str, key: str) -> bool:
    """Whether the vault knows a key as one that was at this reference, or was generated as a successor there."""
    revisions = records.read_valid(vault, [key_id])[key_id]
    known = [signing_register.find_place(vault, key_id), *(each.place for each in revisions if each.host == host)]
    in_rotation_dir = "_".join(key.split("/")[-2:])
    return any(
        key in (place, place.replace(".next", "")) or place.endswith(f"/{in_rotation_dir}.next") for place in known
    )
