# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build a certificate of destruction: which keys were destroyed, by which decision, and where copies may remain.

The listed copies are those in the event log: deposits with escrow agencies, vaults that this one was migrated from, and
files that agents have worked with. The vault does not know of its backups, and the certificate states this.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TypedDict

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import paths, times
from ....module_utils._base.fs import safe_files
from ....module_utils._pki.statements.report_statements import Destruction
from ....module_utils._protocol.key_destruction import Row
from ..._state.ledger import records
from ..._state.log import event_log
from ..._state.vault.contract import Vault
from . import layer_coverage

#: The actions in the event log that imply a copy of the vault's contents.
_COPYING_ACTIONS = ("deposit", "migrate", "merge")
_NOTE = (
    "The sealed keys and the agents' stored shares were destroyed. Records (public keys, certificates, owners and "
    "locations), requests, decisions, holds, freezes and the event log remain. So do the listed statements, in which "
    "agents released or handed over encrypted shares; these decrypt nothing without a copy of the sealed key."
)
_BACKUPS = "backups and snapshots of the vault, which it does not know of, and the keys on their hosts"


class _RemainingObjects(TypedDict):
    """The vault paths of the objects that remain of a destroyed key."""

    key_id: str
    records: list[str]
    encrypted_shares: list[str]


def check_path(path: str, decision_id: str) -> None:
    """Raise OptionError unless the certificate of destruction for archived keys can be written to this path.

    The directory must be writable. An existing file must be the certificate for the same ``decision_id``, which
    identifies the recovery agents' vote to destroy the keys.
    """
    if not os.access(os.path.dirname(path), os.W_OK | os.X_OK):
        raise OptionError(f"certificate: the directory of {path} is missing or not writable")
    if os.path.exists(path) and not any(each.decision_id == decision_id for each in _read_existing(path)):
        raise OptionError(
            f"certificate: {path} exists and is not the certificate of this decision; choose another path"
        )


def build(vault: Vault, path: str, decision_id: str, reason: str, rows: list[Row]) -> Destruction | None:
    """Return an unsigned certificate of destruction: a report of the keys whose archives were destroyed.

    ``rows`` has each key's state after the agents' vote ``decision_id`` was carried out. Return None if no archive is
    destroyed, or if the certificate at ``path`` already lists exactly these keys.
    """
    key_ids = []
    keys = []
    for row in rows:
        if row["state"] in ("destroyed", "gone"):
            key_ids.append(row["key_id"])
            keys.append({"key_id": row["key_id"], "key_owner": row["key_owner"]})
    if not keys or any(existing.keys == keys for existing in _read_existing(path)):
        return None

    log = event_log.verify(vault)
    copies = []
    for event in log.events:
        if event.action in _COPYING_ACTIONS and event.outcome == "success":
            copies.append({"time": event.time, "action": event.action, "detail": event.detail})

    remaining = tuple(dict(objects) for objects in _list_remaining(vault, key_ids))
    return Destruction(
        decision_id=decision_id,
        reason=reason,
        created=times.format_time(times.now()),
        log_head=log.head,
        keys=keys,
        copies=copies,
        not_covered=_BACKUPS,
        remaining=remaining,
        note=_NOTE,
    )


def _list_remaining(vault: Vault, key_ids: list[str]) -> list[_RemainingObjects]:
    """Return, for each destroyed key, the vault paths of the objects that remain of it.

    These are its archive records, and the agents' signed statements that contain its encrypted shares.
    """
    statement_paths = layer_coverage.find_statements_with_shares(vault, set(key_ids))
    remaining: list[_RemainingObjects] = []
    for key_id, revisions in records.read_revisions(vault, key_ids).items():
        record_paths = [paths.record(key_id, index + 1) for index in range(len(revisions))]
        share_paths = sorted(statement_paths.get(key_id, ()))
        remaining.append({"key_id": key_id, "records": record_paths, "encrypted_shares": share_paths})
    return remaining


def _read_existing(path: str) -> Iterator[Destruction]:
    """Yield the certificate of destruction in this file, unverified, or nothing if the file is missing or has none."""
    existing = safe_files.read_existing(path, 100 * 1024 * 1024)
    envelopes = [existing.content] if existing else []
    return Destruction.iter_unverified(envelopes)
