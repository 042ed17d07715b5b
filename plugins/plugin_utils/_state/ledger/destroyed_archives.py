# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the keys whose archive was destroyed by a decision of their agents.

A key is marked before its archive is destroyed. The marker alone does not prove the destruction, because a legal hold
may have arrived in time. A key therefore counts as destroyed if it is marked and none of its sealed keys is left. No
later hold changes that.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from ....module_utils._base.errors import DestroyedRefused, FormatError
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._base.remedies import offer
from ..vault.contract import Vault
from . import records, stored_shares

_MARKER_FORMAT = "keyops-destroyed/1"
_MARKER_FIELDS = {"key_id": str, "decision_id": str, "created": str}


def build_refusal(key_id: str) -> DestroyedRefused:
    """Return the error for a key whose archive was destroyed."""
    return DestroyedRefused(
        "its agents have decided to destroy its archive, so it cannot be recovered or archived again",
        offer("Generate a new key", "replace_key", key_id=key_id),
    )


def mark(vault: Vault, key_ids: Iterable[str], decision_id: str) -> None:
    """Store a marker in the vault for each key whose archive is about to be destroyed.

    ``decision_id`` identifies the recovery agents' vote that authorizes the destruction.
    """
    common = {"format": _MARKER_FORMAT, "decision_id": decision_id, "created": times.format_time(times.now())}
    markers = {}
    for key_id in key_ids:
        markers[paths.destroyed(key_id)] = canonical.dumps({**common, "key_id": key_id})
    vault.create(markers)


def find_marked(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the given key IDs for which the destruction of the archive has begun."""
    key_ids_by_path = {paths.destroyed(key_id): key_id for key_id in key_ids}
    if not key_ids_by_path:
        return frozenset()
    return frozenset(key_ids_by_path[path] for path in vault.exists(key_ids_by_path))


def find(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the given key IDs whose archive was destroyed."""
    marked = find_marked(vault, key_ids)
    if not marked:
        return marked

    key_ids_by_path = {}
    for key_id, revisions in records.read_valid(vault, marked).items():
        for revision in revisions:
            key_ids_by_path[paths.sealed_key(revision.sealed_key)] = key_id
    still_archived = {key_ids_by_path[path] for path in vault.exists(key_ids_by_path)}
    return marked - still_archived


def find_without_share(vault: Vault, revisions: records.ValidRevisions, agent_name: str) -> set[str]:
    """Return the marked keys that lack a share of this agent in these revisions. The agent is not to blame for that.

    A backup brings a destroyed key back without the shares of later agents, and a hold may then keep it so.
    """
    key_ids_by_path = {}
    for key_id in find_marked(vault, revisions):
        for agent in records.list_agents(revisions[key_id]):
            if agent.name == agent_name:
                key_ids_by_path[paths.share(agent.agent_id, agent.share)] = key_id
    if not key_ids_by_path:
        return set()
    stored = stored_shares.find(vault, key_ids_by_path)
    return {key_id for path, key_id in key_ids_by_path.items() if path not in stored}


def read_decision_ids(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return, by key ID, the ID of the recovery agents' vote under which the destruction of the key's archive began."""
    marker_paths = [paths.destroyed(key_id) for key_id in find_marked(vault, key_ids)]
    decision_ids = {}
    for path, content in vault.read(marker_paths).items():
        key_id = path.split("/")[1]
        with contextlib.suppress(FormatError):  # a malformed marker names no decision
            marker = canonical.load_object(content, _MARKER_FORMAT, _MARKER_FIELDS)
            decision_ids[key_id] = marker["decision_id"]
    return decision_ids


def require_none(destroyed: Iterable[str]) -> None:
    """Raise DestroyedRefused unless ``destroyed``, the IDs of keys whose archived copy was destroyed, is empty."""
    key_ids = sorted(destroyed)
    if key_ids:
        refusal = build_refusal(key_ids[0])
        raise DestroyedRefused(f"key {key_ids[0]}: {refusal.cause} ({len(key_ids)} such keys)", refusal.remedy)
