# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of private_key.

1. A vault that cannot be written to is refused before the host makes a key. The host gets a list of the places where an
   archived key belongs: a key that is missing there is lost, and no other is made in its place (lost_keys.py).
2. With a policy, what it forbids is refused before anything changes. Then the host does its work in one pass.
3. Keys that would be removed or replaced, and may have encrypted data, are left as they are and reported. They go only
   if today's agents can recover them (removal_check.py); then the host is called once more.
4. Signing keys enter the signing register, on every run: a kill may have come between. The key itself proves that it
   signs, so that no host can register another's. Then the vault is searched for an archive of the same key (both sides
   write first and look second); one that exists raises an alarm.
5. One event says what was made, replaced or removed, and a note that no archived key belongs there any more.
6. The vault notes the keys' certificates. A key that a rotation replaced is reported, and a banned one fails the task.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    BannedRefused,
    FormatError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_removal import Removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    HostFailed,
    HostReply,
    add_warnings,
    checked_form,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    lost_keys,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import raise_alarm
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.signing_register import (
    SIGNING_USAGES,
    SigningKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import absence_recording
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import removal_check

_Reply = HostReply[protocol.ProvisionReply | None, protocol.Row]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The whole process; returns the task's result."""
    writes_vault = task.vault is not None and not task.check_mode
    if writes_vault:
        task.vault.require_writable()  # 1
        absence_recording.record_absent(task.vault, task.params["recovery_groups"] or [])
    if any(item["state"] == "present" for item in task.params["keys"]):
        host_states.require_in_service(task.vault, task.host)
    keys = [item["key"] for item in task.params["keys"]]
    expected = lost_keys.find_belonging(task.vault, task.host, keys, {} if task.vault is None else task.expected)
    with task.log.refusals_recorded("provision", []):
        reply, expected = _change_keys(task, expected)  # 2, 3
    result = dict(reply.raw)
    if writes_vault:
        _register(task, reply)  # 4
        _write_event(task, reply.results, expected)  # 5
        free = [row["key"] for row in reply.results if _is_abandoned(row)]
        result = add_warnings(result, lost_keys.note(task.vault, task.host, dict.fromkeys(free, ""), expected))
    if task.vault is not None:
        result = add_warnings(result, _check_standing(task, reply))  # 6
    lost = expected.find_lost(reply.results)
    with task.log.refusals_recorded("provision", sorted(set(lost.values()))):
        lost_keys.require_none(task.vault, task.host, task.inventory, lost, result)
    return result


def _get_relay(reply: _Reply) -> protocol.ProvisionReply:
    return reply.relay or {}


def _check_standing(task: ControllerTask[protocol.Options], reply: _Reply) -> list[str]:
    present = {row["key"]: row["key_id"] for row in reply.results if row["key_id"] and row["state"] == "present"}
    if not task.check_mode:
        texts = _get_relay(reply).get("certificates")
        key_notes.add_certificates(task.vault, key_notes.decode_certificates(task.host, texts, set(present.values())))
    try:
        bans.refuse(task.vault, present)
    except BannedRefused as error:
        with task.log.refusals_recorded("provision", sorted(bans.find(task.vault, present.values()))):
            raise HostFailed(
                {**reply.raw, "failed": True, "msg": str(error), "error_class": "BannedRefused"}
            ) from error
    return key_notes.warn_of_returned(task.vault, task.host, present)


def _change_keys(
    task: ControllerTask[protocol.Options], expected: lost_keys.Belonging
) -> tuple[_Reply, lost_keys.Belonging]:
    """The host's reply, and what belongs on the host according to the vault and the receipts."""
    if task.policy is None:
        reply, expected = _call_host(task, expected, {})
        return _confirm(task, reply, expected)
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_enforcement

    items = task.params["keys"]
    warnings = policy_enforcement.check_private_key(task.policy, items)
    announces = policy_enforcement.needs_prediction(task.policy, items)
    reply, expected = _call_host(task, expected, {"announce": True} if announces else {})
    if announces:
        warnings = policy_enforcement.check_private_key(task.policy, items, reply)
        if "announced" in _get_relay(reply):
            reply, expected = _call_host(task, expected, {})
    reply, expected = _confirm(task, reply, expected)
    warnings = [*warnings, *policy_enforcement.warn_of_kept_modes(task.policy, items, reply)]
    return replace(reply, raw=add_warnings(reply.raw, warnings)), expected


def _call_host(
    task: ControllerTask[protocol.Options], expected: lost_keys.Belonging, relay: protocol.ProvisionRequest
) -> tuple[_Reply, lost_keys.Belonging]:
    if task.vault is None:
        return task.call(protocol.PROVISION, relay or None), expected
    request: protocol.ProvisionRequest = {**relay, "belongs": sorted(expected.named), "locate": True}
    reply = task.call(protocol.PROVISION, request)
    if "unlocated" in _get_relay(reply):
        expected = expected.including(lost_keys.locate(task.vault, task.host, task.params["keys"], reply))
        request = {**relay, "belongs": sorted(expected.named)}
        reply = task.call(protocol.PROVISION, request)
    return reply, expected


def _confirm(
    task: ControllerTask[protocol.Options], reply: _Reply, expected: lost_keys.Belonging
) -> tuple[_Reply, lost_keys.Belonging]:
    if unconfirmed := _read_unconfirmed(reply):
        confirmed = removal_check.confirm(task.vault, task.params["recovery_groups"] or [], unconfirmed)
        request = protocol.ProvisionRequest(belongs=sorted(expected.named), confirmed=confirmed)
        reply = task.call(protocol.CONFIRMED, request)
    return reply, expected.including(lost_keys.read_receipted(reply))


def _read_unconfirmed(reply: _Reply) -> list[Removal]:
    """Return the keys that the host removes only if the controller confirms their archives."""
    with checked_form("the keys to remove"):
        try:
            removals = [Removal(**item) for item in _get_relay(reply).get("unconfirmed", [])]
        except TypeError as error:
            raise FormatError("a key has other members") from error
        for removal in removals:
            check_digest(removal.key_id)
            if not removal.needs_archive:
                raise FormatError("a key needs no confirmation")
    return removals


def _write_event(
    task: ControllerTask[protocol.Options], rows: Iterable[protocol.Row], expected: lost_keys.Belonging
) -> None:
    changes = [(row["key_id"] or "", _describe_change(row, expected)) for row in rows if row["changed"]]
    if changes:
        task.log.write("provision", "success", changes)


def _describe_change(row: protocol.Row, expected: lost_keys.Belonging) -> str:
    lost = expected.named.get(row["key"]) if row["action"] == "created" else None
    return f"{row['action']}: {row['key']}" + (f" in place of the lost key {lost}" if lost else "")


def _is_abandoned(row: protocol.Row) -> bool:
    """Whether somebody wanted the place to be free, or to have another key than the archived one."""
    return row["action"] in ("created", "replaced") or row["state"] == "absent"


def _register(task: ControllerTask[protocol.Options], reply: _Reply) -> None:
    """Register the keys that sign; raises the alarm for those that are archived."""
    signing = _find_signing_keys(task.params["keys"], reply.results)
    if not signing:
        return
    new = signing.keys() - signing_register.find_registered(task.vault, signing)
    proofs = _gather_proofs(task, reply, sorted(new))
    now = times.write_time(times.now())
    entries = [_make_entry(task.host, *signing[key_id], now, proof) for key_id, proof in proofs.items()]
    signing_register.register_and_log(task.vault, task.log, entries)
    # An object that is no record is a squatter's, and shows nothing.
    conflicts = [
        key_id
        for key_id, revisions in records.walk(task.vault, sorted(signing)).items()
        if any(isinstance(revision, Record) for revision in revisions)
    ]
    if conflicts:
        raise_alarm(task.vault, task.log, conflicts)


def _find_signing_keys(
    items: Iterable[protocol.KeyItem], rows: Sequence[protocol.Row]
) -> dict[str, tuple[protocol.Row, str]]:
    """By key ID, the row and usage of each key that signs, by its own mark or by what the user says of it."""
    usages = [row["usage"] or item["usage"] for item, row in zip(items, rows)]
    return {
        row["key_id"]: (row, usage)
        for row, usage in zip(rows, usages)
        if row["key_id"] and row["state"] == "present" and usage is not None and usage in SIGNING_USAGES
    }


def _make_entry(host: str, row: protocol.Row, usage: str, created: str, proof: bytes) -> SigningKey:
    # The row is of a key that exists, so it has all public facts.
    return SigningKey(
        key_id=cast(str, row["key_id"]),
        usage=usage,
        algorithm=cast(str, row["algorithm"]),
        host=host,
        place=row["key"],
        created=created,
        public_key=_decode(cast(str, row["public_key"])),
        proof=proof,
    )


def _gather_proofs(task: ControllerTask[protocol.Options], reply: _Reply, key_ids: list[str]) -> dict[str, bytes]:
    """The proof of each key: new keys brought it with them; the host is asked once for the others."""
    proofs = dict(_get_relay(reply).get("proofs", {}))
    missing = [key_id for key_id in key_ids if key_id not in proofs]
    if missing:
        proofs.update(task.call(protocol.PROVE, protocol.ProveRequest(prove=missing)).relay["proofs"])
    return {key_id: canonical.decode(proofs[key_id]) for key_id in key_ids if key_id in proofs}


def _decode(pem: str) -> bytes:
    return canonical.decode("".join(line for line in pem.splitlines() if not line.startswith("-----")))
