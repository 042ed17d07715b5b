# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys whose archive was destroyed by a decision of their agents.

Whoever destroys marks the key first. A mark alone does not say that the archive is gone: a hold may have come in time.
So a key counts as destroyed when it is marked and none of its sealed keys is left. No later hold changes that.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DestroyedRefused,
    FormatError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_DESTROYED = "keyops-destroyed/1"
#: Why such a key is refused.
EXPLANATION = (
    "its agents have decided to destroy its archive, so it cannot be recovered or archived again. Generate a new key"
)


def mark(vault: Vault, key_ids: Iterable[str], decision_id: str) -> None:
    """Mark keys whose archive is about to be destroyed."""
    common = {"format": _DESTROYED, "decision_id": decision_id, "created": times.write_time(times.now())}
    vault.create({paths.destroyed(key_id): canonical.dumps({**common, "key_id": key_id}) for key_id in key_ids})


def find_marked(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Those of the keys that somebody has begun to destroy."""
    wanted = {paths.destroyed(key_id): key_id for key_id in key_ids}
    try:
        return frozenset(wanted[path] for path in vault.exists(wanted)) if wanted else frozenset()
    except VaultForbidden:
        return frozenset()  # a server whose policies are of an earlier release has no destroyed keys


def find(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Those of the keys whose archive was destroyed."""
    marked = find_marked(vault, key_ids)
    if not marked:
        return marked
    sealed = {
        paths.sealed_key(item.sealed_key): key_id
        for key_id, series in records.walk(vault, marked).items()
        for item in series
        if isinstance(item, Record)
    }
    return marked - {sealed[path] for path in vault.exists(sealed)}


def read_marks(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """By key ID, the decision that its mark names."""
    marks = {}
    for path, content in vault.read(map(paths.destroyed, find_marked(vault, key_ids))).items():
        with contextlib.suppress(FormatError):  # it names no decision
            fields = {"key_id": str, "decision_id": str, "created": str}
            marks[path.split("/")[1]] = canonical.load_object(content, _DESTROYED, fields)["decision_id"]
    return marks


def refuse(destroyed: Iterable[str]) -> None:
    """Raise DestroyedRefused unless there is no such key."""
    if gone := sorted(destroyed):
        raise DestroyedRefused(f"key {gone[0]}: {EXPLANATION} ({len(gone)} such keys)")
