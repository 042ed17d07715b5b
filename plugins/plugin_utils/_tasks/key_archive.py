# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_archive (docs/formats.md; the host's half is module_utils/_tasks/key_archive.py).

Read:

1. The host says what it has: facts, evidence and what it would refuse, also of the keys' predecessors if the task asks
   for them. A key of one of the agents is an error.
2. What the vault has about these keys (keys_in_vault.py), and whether its log still has the heads that the host's
   receipts name: a vault that has lost the end of its log, or another vault, gets a warning.

Decide: archive_decisions.py says what happens to each key. A key that is refused for an explicit signing usage enters
the signing register, so that no later task archives it with other evidence.

Write (steps 3 to 6 for some keys at a time; a key that only has a new certificate just gets a record and an event):

3. The host seals what is not archived, and answers the possession challenges. Digests and answers are verified.
4. Sealed keys and shares are created; then the records. The record is written last: no record, not archived, so a
   killed run leaves only orphans that nothing names.
5. The signing register is looked at again. Whoever registers a signing key also writes first and looks second, so one
   of the two sees the other; a conflict freezes the key and raises an alarm.
6. One event for these keys, and the host keeps the receipts with the log's head.
7. The vault gets a note of which archived key belongs where.
8. A key that belongs on the host and is missing is lost: the others are archived, then the task fails (lost_keys.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving import rotated_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import RecoveryGroupOptions, TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups, require_quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.typed_values import refuse_blanks
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    archive_results,
    freezes,
    keys_in_vault,
    lost_keys,
    new_archives,
    records,
    refusal_records,
    signing_register,
    stored_shares,
    vault_guard,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.archive_decisions import (
    Decision,
    Terms,
    decide,
    list_to_register,
    list_unsound,
    to_seal,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.keys_in_vault import KeysInVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import (
    absence_recording,
    new_agents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import host_states

if TYPE_CHECKING:  # most archives have no layer, and load nothing of it
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient

#: Keys in one call of the module. Each call looks at the keys' folders anew, and costs some 0.4 s by itself; about 7 kB
#: come back for each key.
CHUNK = 256


def run(
    task: ControllerTask[protocol.Options],
    facts: HostReply[protocol.FactsReply, protocol.FactsRow] | None = None,
    owners: Mapping[str, str] | None = None,
) -> TaskResult:
    """The whole process; returns the task's result.

    Args:
        facts: what the host has just answered in step 1.
        owners: by key ID, instead of the option ``key_owner``; for key_import, which reports refusals itself.
    """
    params = task.params
    refuse_blanks([params["key_owner"]], "key_owner")  # keys that have such an owner can still be asked for
    record_absent_agents(task)
    groups, recipients, without_layer = read_groups(params)
    host_states.require_in_service(task.vault, task.host)
    expected = lost_keys.find_belonging(task.vault, task.host, [item["key"] for item in params["keys"]], task.expected)
    with task.log.refusals_recorded("archive", []):
        if not owners:  # an import declares no usages
            _check_policy(task, [item["usage"] for item in params["keys"]], groups, without_layer)
        reply = facts or task.call(protocol.FACTS, protocol.FactsRequest(belongs=sorted(expected.named)))  # 1
        check_not_an_agents(reply.results, groups)
        usages = [row["usage"] for row in reply.results if not row.get("refusal")]
        advice = _check_policy(task, usages, groups, without_layer)
    task, rows = _add_predecessors(task, reply)
    check_not_an_agents(rows[len(reply.results) :], groups)
    known = keys_in_vault.read(task.vault, [row["key_id"] for row in rows if row["key_id"]])  # 2
    record_absent_agents(task, known.list_latest())
    warnings = [
        *reply.warnings,
        *without_layer,
        *vault_guard.warn_of_lost_heads(task.vault, reply.relay.get("heads", [])),
        *advice,
    ]

    certificates = {key_id: _decode(texts) for key_id, texts in reply.relay["certificates"].items()}
    unconfirmed = new_agents.read_unconfirmed(task.vault, groups, known)
    warnings += unconfirmed.warnings
    terms = Terms(params["key_owner"], groups, _make_policy_check(task), task.host, unconfirmed.declined)
    decisions = decide(rows, certificates, known, terms, owners)
    warnings += [problem.warning for problem in list_unsound(decisions, known)]

    refused = [decision for decision in decisions[: len(reply.results)] if decision.state == "refused"]
    warnings += _record_refusals(task, decisions, len(reply.results), known, _note(warnings))
    if refused:
        if params["on_refusal"] == "fail":
            return {**archive_results.make_refused_result(decisions, refused), "warnings": warnings}
        warnings += [] if owners else [archive_results.describe_skipped(refused)]
    wanted = to_seal(decisions)
    if wanted:
        event_log.require_open(task.vault)
    written: dict[str, Record] = {}
    if not task.check_mode:
        written = _store(task, groups, recipients, wanted, _note(warnings), reply.relay.get("opened", []))
        belonging = {decision.row["key"]: decision.key_id for decision in decisions if _belongs(decision)}
        warnings += lost_keys.note(task.vault, task.host, belonging, expected)  # 7
    result: TaskResult = {**archive_results.make_result(decisions, written), "warnings": warnings}
    lost = expected.including(lost_keys.read_receipted(reply)).find_lost(result["results"])
    with task.log.refusals_recorded("archive", sorted(set(lost.values()))):  # 8
        lost_keys.require_none(task.vault, task.host, task.inventory, lost, result)
    return result


def record_absent_agents(task: ControllerTask[RecoveryGroupOptions], revisions: Iterable[Record] = ()) -> None:
    """Note in the vault which agents of the task's groups are lost, and which agents of these revisions have left."""
    if not task.check_mode:
        absence_recording.record_absent(task.vault, task.params["recovery_groups"] or [], revisions)


def _add_predecessors(
    task: ControllerTask[protocol.Options], reply: HostReply[protocol.FactsReply, protocol.FactsRow]
) -> tuple[ControllerTask[protocol.Options], list[protocol.FactsRow]]:
    """Return the task and the host's rows, both extended by the old keys that the host has found."""
    items = list(task.params["keys"])
    rows = list(reply.results)
    for old in reply.relay.get("predecessors", ()):
        items.append(rotated_keys.make_item(task.params["keys"][old["index"]], old["row"]["key"], old["certificate"]))
        rows.append(old["row"])
    return replace(task, params={**task.params, "keys": items}), rows


def _store(
    task: ControllerTask[protocol.Options],
    groups: tuple[RecoveryGroup, ...],
    recipients: Mapping[str, KemRecipient],
    wanted: list[Decision],
    note: str,
    opened: list[str],
) -> dict[str, Record]:
    """The new records by key ID: of the keys with a new certificate, and of the new keys."""
    written = _add_certificates(task, [item for item in wanted if item.revision], note)
    new = [item for item in wanted if not item.revision]
    for start in range(0, len(new), CHUNK):
        written.update(_store_keys(task, groups, recipients, new[start : start + CHUNK], note, opened))
    return written


def _store_keys(
    task: ControllerTask[protocol.Options],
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
        public_key = canonical.decode(item.facts["public_key"])
        challenges[item.key_id], expected[item.key_id] = possession.make_challenge(public_key, item.key_id)
    with task.log.refusals_recorded("archive", [item.key_id for item in chunk]):
        items = [task.params["keys"][item.index] for item in chunk]
        reply = task.call(protocol.SEAL, protocol.SealRequest(challenges=challenges, opened=opened), keys=items)  # 3
        owners = {item.key_id: item.key_owner for item in chunk}
        sealed = new_archives.read_sealed_keys(reply.relay["sealed"], expected, owners, groups)
    objects = {path: content for key in sealed.values() for path, content in new_archives.objects_of(key).items()}
    task.vault.create(stored_shares.add_layers(objects, recipients))  # 4
    written, head = _add_records(task, new_archives.make_records(task.host, items, chunk, sealed), note)
    receipts = [new_archives.make_receipt(written[item.key_id], head, item.row) for item in chunk]
    task.call(protocol.RECEIPT, protocol.ReceiptRequest(receipts=receipts))  # 6
    return written


def _add_certificates(
    task: ControllerTask[protocol.Options], decisions: list[Decision], note: str
) -> dict[str, Record]:
    """New revisions that name the same sealed keys and shares; so the host's receipts stay valid."""
    if not decisions:
        return {}
    new = [new_archives.add_certificates(task.params["keys"][item.index], item) for item in decisions]
    return _add_records(task, new, note)[0]


def _add_records(
    task: ControllerTask[protocol.Options], new: list[Record], note: str
) -> tuple[dict[str, Record], Head]:
    written = records.add_many(task.vault, new)
    if conflicts := signing_register.find_registered(task.vault, written):  # 5
        freezes.raise_alarm(task.vault, task.log, sorted(conflicts))
    archived = [(key_id, f"record {revision.number}") for key_id, revision in written.items()]
    return written, task.log.write("archive", "success", archived, note, new_keys=True)


def read_groups(params: RecoveryGroupOptions) -> tuple[tuple[RecoveryGroup, ...], dict[str, KemRecipient], list[str]]:
    """The recovery groups of the task, whom post-quantum layers are for (by agent ID), and warnings.

    Raises:
        RecoveryGroupError: nothing can be archived to these groups.
    """
    now = times.now()
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], now)
    options = params["recovery_groups"] or []
    require_quorum(options)
    return groups, *stored_shares.read_recipients(options, groups, now)


def _decode(texts: Sequence[str]) -> tuple[bytes, ...]:
    return tuple(sorted(canonical.decode(text) for text in texts))


def _belongs(decision: Decision) -> bool:
    """Whether an archived key belongs at its place from now on. A PKCS#12 file is a copy, which may go once it is
    archived."""
    return decision.state in ("archived", "seal") and decision.row["container"] != "pkcs12"


def _make_policy_check(
    task: ControllerTask[protocol.Options],
) -> Callable[[str | None], protocol.Refusal | None] | None:
    """The refusal of the task's policy for a usage; None without a policy."""
    if task.policy is None:
        return None
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_enforcement

    return policy_enforcement.make_archive_check(task.policy)


def _check_policy(
    task: ControllerTask[protocol.Options],
    usages: list[str | None],
    groups: tuple[RecoveryGroup, ...],
    without_layer: list[str],
) -> list[str]:
    """Warnings of the policy about the recovery groups; raises PolicyRefused. A usage is None if it is unknown."""
    if task.policy is None:
        return []
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_enforcement

    options = task.params["recovery_groups"] or []
    return policy_enforcement.check_groups(task.policy, options, usages, groups, without_layer)


def check_not_an_agents(rows: Sequence[protocol.FactsRow], groups: tuple[RecoveryGroup, ...]) -> None:
    """Raise RecoveryGroupError for an agent's own key: the agent, or a lost key, would be needed to open it again."""
    for group, agent in [(every, member) for every in groups for member in every.agents]:
        kinds = {agent.agent_id: "encryption", agent.signer_id: "signing"}
        if agent.wrapping_certificate:
            kinds[key_id_of_certificate(agent.wrapping_certificate)] = "wrapping"
        for row in rows:
            if row["key_id"] in kinds:
                raise RecoveryGroupError(
                    f"keys: {row['key']} is the {kinds[row['key_id']]} key of the agent {agent.name!r} in the "
                    f"recovery group {group.name!r}, and an agent's own key is never archived to their group. Remove "
                    "it from keys, or archive it to a group without this agent."
                )


def _note(warnings: list[str]) -> str:
    """What the event says about evidence that was not looked at; the host's words, so only so many of them."""
    if not warnings:
        return ""
    return f"{len(warnings)} warnings, first: {warnings[0][:200]}"


def _record_refusals(
    task: ControllerTask[protocol.Options], decisions: Sequence[Decision], listed: int, known: KeysInVault, note: str
) -> list[str]:
    """Record the refusals in the vault, and return warnings. Decisions after the first ``listed`` are of old keys."""
    refused = [decision for decision in decisions[:listed] if decision.state == "refused"]
    refused_old = [decision for decision in decisions[listed:] if decision.state == "refused"]
    warnings = [archive_results.describe_refused_predecessor(decision) for decision in refused_old]
    if task.check_mode:
        return warnings
    # An old key stays for years, and its refusal would fill the log.
    alarmed_old = [decision for decision in refused_old if decision.is_alarm]
    refusal_records.report(task.vault, task.log, [*refused, *alarmed_old], note)
    if signing := list_to_register(decisions, known):
        items = [task.params["keys"][decision.index] for decision in signing]
        request = protocol.ProveRequest(key_ids=[decision.key_id for decision in signing])
        reply = task.call(protocol.PROVE, request, keys=items)
        warnings += refusal_records.register(task.vault, task.log, signing, reply.relay["proofs"])
    return warnings
