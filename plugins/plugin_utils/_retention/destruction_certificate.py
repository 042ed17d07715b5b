# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A signed certificate of destruction: which keys, by whose decision, and where copies may still be.

Copies are what the event log knows of: deposits with escrow agencies, vaults that this one has moved from, and files
that agents have worked with. Nobody tells the vault of its backups, and the certificate says so.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_destruction import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.report_statements import Destruction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import layer_coverage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_COPIES = ("deposit", "migrate", "merge")
_NOTE = (
    "The sealed keys and the agents' stored shares were destroyed. Records (public keys, certificates, owners and "
    "locations), requests, decisions, holds, freezes and the event log remain. So do the listed statements, in which "
    "agents released or handed over encrypted shares; these decrypt nothing without a copy of the sealed key."
)
_BACKUPS = "backups and snapshots of the vault, which it does not know of, and the keys on their hosts"


class _RemainingObjects(TypedDict):
    """The vault addresses of what remains of a destroyed key."""

    key_id: str
    records: list[str]
    encrypted_shares: list[str]


def check_path(path: str, decision_id: str) -> None:
    """Raise OptionError if the certificate of this decision cannot be written there."""
    if not os.access(os.path.dirname(path), os.W_OK | os.X_OK):
        raise OptionError(f"certificate: the directory of {path} is missing or not writable")
    if os.path.exists(path) and not any(each.decision_id == decision_id for each in _read_existing(path)):
        raise OptionError(
            f"certificate: {path} exists and is not the certificate of this decision; choose another path"
        )


def make(vault: Vault, path: str, decision_id: str, reason: str, rows: list[Row]) -> Destruction | None:
    """The certificate about the keys whose archive is gone; None without such keys, or if the file lists them."""
    gone = [row for row in rows if row["state"] in ("destroyed", "gone")]
    keys = [{"key_id": row["key_id"], "key_owner": row["key_owner"]} for row in gone]
    if not keys or any(each.keys == keys for each in _read_existing(path)):
        return None
    log = event_log.verify(vault)
    copies = [
        {"time": event.time, "action": event.action, "detail": event.detail}
        for event in log.events
        if event.action in _COPIES and event.outcome == "success"
    ]
    remaining = tuple(map(dict, _list_remaining(vault, [row["key_id"] for row in gone])))
    now = times.write_time(times.now())
    return Destruction(decision_id, reason, now, log.head, keys, copies, _BACKUPS, remaining, _NOTE)


def _list_remaining(vault: Vault, key_ids: list[str]) -> list[_RemainingObjects]:
    holding = layer_coverage.find_holding(vault, set(key_ids))
    return [
        {
            "key_id": key_id,
            "records": [paths.record(key_id, number + 1) for number in range(len(series))],
            "encrypted_shares": sorted(holding.get(key_id, ())),
        }
        for key_id, series in records.walk(vault, key_ids).items()
    ]


def _read_existing(path: str) -> Iterator[Destruction]:
    existing = safe_files.read_existing(path, 100 * 1024 * 1024)
    return Destruction.list_unverified([existing.content] if existing else [])
