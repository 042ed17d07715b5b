# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The write part of key_archive: new keys are sealed on their host, and go into the vault.

The numbers are those of key_archive.py.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DigestMismatch, RecordMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import (
    RecoveryGroup,
    SealedGroup,
    SealedKey,
    SealedShare,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import places, records, signing_register, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import signing_alarm, task_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.archive_decisions import Decision

if TYPE_CHECKING:  # most archives have no post-quantum layer, and load nothing of it
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient


def store_keys(
    task: ControllerTask,
    groups: tuple[RecoveryGroup, ...],
    recipients: Mapping[str, KemRecipient],
    chunk: list[Decision],
    note: str,
    opened: list[str],
) -> dict[str, Record]:
    """The new records by key ID.

    Args:
        recipients: by agent ID, for whose shares there is a post-quantum layer.
        opened: the PKCS#12 files whose certificates the host has judged in step 1, for all keys.
    """
    expected = {}
    challenges = {}
    for item in chunk:
        public_key = canonical.decode(item.row["public_key"])
        challenges[item.key_id], expected[item.key_id] = possession.make_challenge(public_key, item.key_id)
    with task_events.refusals_recorded(task, "archive", [item.key_id for item in chunk]):
        items = [task.params["keys"][item.index] for item in chunk]
        reply = task.call("seal", {"challenges": challenges, "opened": opened}, keys=items)  # 3
        sealed = {}
        for key_id, relayed in reply.relay["sealed"].items():
            possession.check_answer(expected[key_id], relayed["possession"])
            sealed[key_id] = _read_sealed_key(relayed, task.params["key_owner"], groups)
        if set(sealed) != set(expected):
            raise RecordMismatch("the host did not seal what it was asked to: run again")
    written = _store(task, chunk, sealed, recipients)  # 4
    _look_again(task, chunk)  # 5
    archived = [(item.key_id, f"record {written[item.key_id].number}") for item in chunk]
    head = task_events.write(task, "archive", "success", archived, note, new_keys=True)
    task.call("receipt", {"receipts": [_make_receipt(written[item.key_id], head, item.row) for item in chunk]})  # 6
    return written


def _read_sealed_key(relayed: dict, key_owner: str, groups: tuple[RecoveryGroup, ...]) -> SealedKey:
    """What the host sealed, for exactly the groups and agents that were asked for."""
    message = canonical.decode(relayed["message"])
    if canonical.hash_bytes(message) != relayed["digest"] or len(relayed["groups"]) != len(groups):
        raise DigestMismatch("a sealed key does not have its digest or its groups: nothing was stored")
    sealed_groups = []
    for group, relayed_group in zip(groups, relayed["groups"]):
        if len(relayed_group["shares"]) != len(group.agents):
            raise DigestMismatch("a sealed key does not have a share for every agent: nothing was stored")
        shares = tuple(
            SealedShare(agent, share["share_digest"], canonical.decode(share["message"]))
            for agent, share in zip(group.agents, relayed_group["shares"])
        )
        sealed_groups.append(SealedGroup(group.name, group.threshold, relayed_group["kek_id"], shares))
    return SealedKey(
        key_id=relayed["key_id"],
        key_owner=key_owner,
        usage=relayed["usage"],
        digest=relayed["digest"],
        groups=tuple(sealed_groups),
        message=message,
        wrapping=relayed["wrapping"],
    )


def _store(
    task: ControllerTask, chunk: list[Decision], sealed: dict[str, SealedKey], recipients: Mapping[str, KemRecipient]
) -> dict[str, Record]:
    objects: dict[str, bytes] = {}
    for key in sealed.values():
        objects.update(records.objects_of(key))
    task.vault.create(stored_shares.add_layers(objects, recipients))
    built = [
        records.record_of(
            sealed[item.key_id],
            _read_facts(item.row),
            host=task.host,
            place=task.params["keys"][item.index]["place"] or item.row["key"],
            certificates=item.certificates,
        )
        for item in chunk
    ]
    return records.add_many(task.vault, built)


def _read_facts(row: dict) -> KeyFacts:
    return KeyFacts(
        row["key_id"], row["algorithm"], canonical.decode(row["public_key"]), row["usage"], row["container"]
    )


def _look_again(task: ControllerTask, chunk: list[Decision]) -> None:
    conflicts = signing_register.find_registered(task.vault, [item.key_id for item in chunk])
    if conflicts:
        signing_alarm.raise_alarm(task, sorted(conflicts))


def _make_receipt(record: Record, head: Head, row: dict) -> dict:
    return {
        **{"key_id": record.key_id, "usage": record.usage, "sealed_key": record.sealed_key},
        **{"log_number": head.number, "log_digest": head.digest},
        "place": "" if row["container"] == "pkcs12" else places.normalize(row["key"]),
    }
