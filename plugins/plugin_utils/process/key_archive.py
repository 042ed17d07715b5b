# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_archive (docs/formats.md; the host's half is module_utils/_flow/archive/key_archive.py).

Read:

1. The host says what it has: facts, evidence and what it would refuse. A key of one of the agents is an error.
2. What the vault has about these keys (keys_in_vault.py), and whether its log still has the heads that the host's
   receipts name: a vault that has lost the end of its log, or another vault, gets a warning.

Decide: archive_decisions.py says what happens to each key.

Write (archive_storing.py does steps 3 to 6, for some keys at a time):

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

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups, require_quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import event_log, keys_in_vault, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import lost_keys, task_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.archive_decisions import (
    Decision,
    Terms,
    decide,
    list_unsound,
    to_seal,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.archive_storing import store_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.typed_values import refuse_blanks

if TYPE_CHECKING:  # most archives have no layer, and load nothing of it
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient

#: Keys in one call of the module. Each call looks at the keys' folders anew, and costs some 0.4 s by itself; about 7 kB
#: come back for each key.
CHUNK = 256

#: Keys that a warning names.
_NAMED = 5

#: Heads in receipts that are compared with the log.
_HEADS = 1000


def run(task: ControllerTask) -> dict:
    """The whole process; returns the task's result."""
    params = task.params
    refuse_blanks([params["key_owner"]], "key_owner")  # keys that have such an owner can still be asked for
    groups, recipients, without_layer = read_groups(params)
    expected = lost_keys.find_belonging(task, [item["key"] for item in params["keys"]])
    with task_events.refusals_recorded(task, "archive", []):
        _check_policy(task, params["keys"], groups, without_layer)
        reply = task.call("facts", {"belongs": sorted(expected.named)})  # 1
        _check_not_an_agents(reply.results, groups)
        advice = _check_policy(task, reply.results, groups, without_layer)
    known = keys_in_vault.read(task.vault, [row["key_id"] for row in reply.results if row["key_id"]])  # 2
    warnings = [
        *(reply.raw.get("warnings") or []),
        *without_layer,
        *_find_lost_heads(task, reply.relay.get("heads", [])),
        *advice,
    ]

    certificates = {key_id: _decode(texts) for key_id, texts in reply.relay["certificates"].items()}
    terms = Terms(params["key_owner"], groups, _make_policy_check(task))
    decisions = decide(reply.results, certificates, known, terms)
    warnings += [problem.warning for problem in list_unsound(decisions, known)]

    refused = [decision for decision in decisions if decision.state == "refused"]
    if refused:
        _report(task, refused, _note(warnings))
        if params["on_refusal"] == "fail":
            return {**_make_refused_result(decisions, refused), "warnings": warnings}
        warnings.append(_describe_skipped(refused))
    wanted = to_seal(decisions)
    if wanted:
        event_log.require_open(task.vault)
    written: dict[str, Record] = {}
    if not task.check_mode:
        for start in range(0, len(wanted), CHUNK):
            chunk, opened = wanted[start : start + CHUNK], reply.relay.get("opened", [])
            written.update(store_keys(task, groups, recipients, chunk, _note(warnings), opened))
        warnings += lost_keys.note(  # 7
            task, {decision.row["key"]: decision.key_id for decision in decisions if _belongs(decision)}, expected
        )
    result = {**_make_result(decisions, written), "warnings": warnings}
    lost_keys.require_none(task, "archive", result, expected.including(lost_keys.read_receipted(reply)))  # 8
    return result


def read_groups(params: Mapping) -> tuple[tuple[RecoveryGroup, ...], dict[str, KemRecipient], list[str]]:
    """The recovery groups of the task, whom post-quantum layers are for (by agent ID), and warnings.

    Raises:
        RecoveryGroupError: nothing can be archived to these groups.
    """
    now = times.now()
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], now)
    require_quorum(params["recovery_groups"])
    return groups, *stored_shares.read_recipients(params["recovery_groups"], groups, now)


def _decode(texts: Sequence[str]) -> tuple[bytes, ...]:
    return tuple(sorted(canonical.decode(text) for text in texts))


def _belongs(decision: Decision) -> bool:
    """Whether an archived key belongs at its place from now on. A PKCS#12 file is a copy, which may go once it is
    archived."""
    return decision.state in ("archived", "seal") and decision.row["container"] != "pkcs12"


def _make_policy_check(task: ControllerTask) -> Callable[[str | None], dict | None] | None:
    """The refusal of the task's policy for a usage; None without a policy."""
    if task.policy is None:
        return None
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils.policy import policy_enforcement

    return policy_enforcement.make_archive_check(task)


def _check_policy(
    task: ControllerTask, items: list[dict], groups: tuple[RecoveryGroup, ...], without_layer: list[str]
) -> list[str]:
    """Warnings of the policy about the recovery groups; raises PolicyRefused. ``items`` say usages, where known."""
    if task.policy is None:
        return []
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils.policy import policy_enforcement

    usages = [item["usage"] for item in items if not item.get("refusal")]
    return policy_enforcement.check_groups(task, usages, groups, without_layer)


def _find_lost_heads(task: ControllerTask, heads: list[list]) -> list[str]:
    """A warning when the log does not have the events that this host's receipts name."""
    # The host's word: it must not make the controller ask for anything, or for very much.
    known = [
        Head(number, digest) for number, digest in heads[:_HEADS] if isinstance(number, int) and 0 < number < 10**12
    ]
    lost = event_log.find_lost(task.vault, known)
    if not lost:
        return []
    more = f" and {len(lost) - 1} more" if lost[1:] else ""
    return [
        f"the receipts of this host name events that this vault's log does not have (event {lost[0].number}{more}): "
        "the vault has lost or rewritten a part of its log, or it is another vault than the one that archived. Check "
        "it with lifecycle_log_info and copies kept elsewhere."
    ]


def _check_not_an_agents(rows: list[dict], groups: tuple[RecoveryGroup, ...]) -> None:
    """Raise RecoveryGroupError for an agent's own key: the agent, or a lost key, would be needed to open it again."""
    for group, agent in [(every, member) for every in groups for member in every.agents]:
        kinds = {agent.agent_id: "encryption", agent.signer_id: "signing"}
        if agent.wrapping_certificate:
            kinds[key_id_of_certificate(agent.wrapping_certificate)] = "wrapping"
        for row in rows:
            if row["key_id"] in kinds:
                raise RecoveryGroupError(
                    f"keys: {row['key']} is the {kinds[row['key_id']]} key of the agent {agent.name!r} in the recovery "
                    f"group {group.name!r}, and an agent's own key is never archived to the group it serves. Take it "
                    "out of keys, or archive it to a group without this agent."
                )


def _note(warnings: list) -> str:
    """What the event says about evidence that was not looked at; the host's words, so only so many of them."""
    if not warnings:
        return ""
    return f"{len(warnings)} warnings, first: {warnings[0][:200]}"


def _report(task: ControllerTask, refused: list[Decision], note: str) -> None:
    """Write one event for all refusals of a task, and one for all alarms among them; the note is their detail."""
    if task.check_mode:
        return
    for outcome in ("refused", "alarm"):
        reported = [decision for decision in refused if decision.is_alarm == (outcome == "alarm")]
        keys = [
            (decision.row["key_id"] or "", f"{_name_class(decision)}: {decision.row['key']}") for decision in reported
        ]
        if keys:
            task_events.write(task, "archive", outcome, keys, note)


def _describe_skipped(refused: list[Decision]) -> str:
    """The warning about refused keys in a task that goes on without them."""
    named = ", ".join(f"{decision.row['key']} ({_name_class(decision)})" for decision in refused[:_NAMED])
    more = f" and {len(refused) - _NAMED} more" if refused[_NAMED:] else ""
    return f"{len(refused)} key(s) were refused and are not archived: {named}{more}; results have the reasons"


def _name_class(decision: Decision) -> str:
    return str((decision.refusal or {})["class"])


def _make_refused_result(decisions: list[Decision], refused: list[Decision]) -> dict:
    """The failed result when a refusal is to fail the task: nothing was archived, and every refusal is named."""
    classes = sorted({_name_class(decision) for decision in refused})
    reasons = "; ".join(f"{decision.row['key']}: {(decision.refusal or {})['message']}" for decision in refused)
    return {
        **{"failed": True, "changed": False, "error_class": classes[0] if len(classes) == 1 else "ArchiveRefusal"},
        "msg": f"{len(refused)} of {len(decisions)} keys may not be archived, so none was: {reasons}",
        "results": [_make_item(decision, "refused" if decision.refusal else "not archived") for decision in decisions],
    }


def _make_result(decisions: list[Decision], written: dict[str, Record]) -> dict:
    results = [
        _make_item(
            decision,
            _name_state(decision),
            written.get(decision.key_id, decision.revision),
            changed=decision.state == "seal",
        )
        for decision in decisions
    ]
    diff = [_diff(row, decision.outdated) for row, decision in zip(results, decisions) if row["changed"]]
    return {"changed": bool(diff), "results": results, "diff": diff}


def _name_state(decision: Decision) -> str:
    if decision.state != "seal":
        return decision.state
    # Nothing says yet what a coming key without a usage will be for, so nothing is promised.
    return "archived" if decision.row["usage"] else "unknown"


def _make_item(decision: Decision, state: str, revision: Record | None = None, changed: bool = False) -> dict:
    """One item of the module's results."""
    return {
        **{name: decision.row[name] for name in ("key", "key_id", "usage", "algorithm")},
        **{"state": state, "changed": changed, "refusal": decision.refusal},
        **{"record": revision.number if revision else None, "sealed_key": revision.sealed_key if revision else None},
    }


def _diff(row: dict, outdated: tuple[str, ...]) -> dict:
    """A key's archive before and after; where there was one, with what it has otherwise than it is wanted."""
    title = f"{row['key']} (archive)"
    archived = True if row["state"] == "archived" else row["state"]
    before: dict = {"archived": True, "outdated": list(outdated)} if outdated else {"archived": False}
    after = {"archived": archived, "key_id": row["key_id"], "usage": row["usage"]}
    return {"before_header": title, "after_header": title, "before": before, "after": after}
