# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A signed certificate of destruction: which keys, by whose decision, and where copies may still be.

Copies are what the event log knows of: deposits with escrow agencies, vaults that this one has moved from, and files
that agents have worked with. Nobody tells the vault of its backups, and the certificate says so.
"""

from __future__ import annotations

import os
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, dsse, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.decision_statement import Decision
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import event_log, open_messages, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

PAYLOAD_TYPE = "application/vnd.keyops.destruction.v1+json"
_VERSION = "keyops-destruction/2"
_COPIES = ("deposit", "migrate", "merge")
_NOTE = (
    "The sealed keys and the agents' stored shares were destroyed. Records (public keys, certificates, owners and "
    "locations), requests, decisions, holds, freezes and the event log remain. So do the listed statements, in which "
    "agents released or handed over encrypted shares; these decrypt nothing without a copy of the sealed key."
)
_BACKUPS = "backups and snapshots of the vault, which it does not know of, and the keys on their hosts"


def prepare(task: ControllerTask) -> Any:
    """The signing key, or None when no certificate is wanted; before anything is destroyed.

    Raises:
        OptionError: the certificate could not be written.
    """
    params = task.params
    if not params["certificate"]:
        return None
    if not params["signing_key"] or not os.path.isabs(params["certificate"]):
        raise OptionError("certificate: is an absolute path, and needs a signing_key")
    if not os.access(os.path.dirname(params["certificate"]), os.W_OK | os.X_OK):
        raise OptionError(f"certificate: the directory of {params['certificate']} is missing or not writable")
    if os.path.exists(params["certificate"]) and _read_existing(task).get("decision_id") != params["decision_id"]:
        raise OptionError(f"certificate: {params['certificate']} exists and is about something else; name another file")
    return read_private_key(params["signing_key"], params["signing_key_passphrase"], "signing_key")


def write(task: ControllerTask, decision: Decision, rows: list[dict], signing_key: Any) -> None:
    """Write the certificate about the keys whose archive is gone, unless there is none, or it says the same already."""
    gone = [row for row in rows if row["state"] in ("destroyed", "gone")]
    keys = [{"key_id": row["key_id"], "key_owner": row["key_owner"]} for row in gone]
    if keys in ([], _read_existing(task).get("keys")):
        return
    log = event_log.verify(task.vault, (), (), 1)
    value = {
        **{"format": _VERSION, "decision_id": task.params["decision_id"], "reason": decision.reason},
        **{
            "created": times.write_time(times.now()),
            "log_head": {"number": log.head.number, "digest": log.head.digest},
        },
        "keys": keys,
        "remaining": _list_remaining(task.vault, [row["key_id"] for row in gone]),
        "note": _NOTE,
        "copies": [
            {"time": event.time, "action": event.action, "detail": event.detail}
            for event in log.events
            if event.action in _COPIES and event.outcome == "success"
        ],
        "not_covered": _BACKUPS,
    }
    content = dsse.sign(canonical.dumps(value), PAYLOAD_TYPE, signing_key)
    _files.replace_all([_files.NewFile(task.params["certificate"], content, mode=0o644)])


def _list_remaining(vault: Vault, key_ids: list[str]) -> list[dict]:
    holding = open_messages.find_holding(vault, set(key_ids))
    return [
        {
            "key_id": key_id,
            "records": [paths.record(key_id, number + 1) for number in range(len(series))],
            "encrypted_shares": sorted(holding.get(key_id, ())),
        }
        for key_id, series in records.walk(vault, key_ids).items()
    ]


def _read_existing(task: ControllerTask) -> dict:
    """What the file says already; nothing where it is missing, or is no certificate of destruction."""
    existing = _files.read_existing(task.params["certificate"], 100 * 1024 * 1024)
    if existing is None:
        return {}
    try:
        value = canonical.loads(dsse.payload_of(existing.content, PAYLOAD_TYPE))
    except FormatError:
        return {}
    return value if isinstance(value, dict) else {}
