# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status as data (``keyops-status/1``, status.md). Its size does not grow with the number of keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    AgentRow,
    DepositRow,
    KeyCounts,
    LetterRow,
    RetirementRow,
    Status,
    TallyRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Agent, Roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import revision_retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention.revision_retirement import RevisionRetirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import explanations, next_steps
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.activity import Activity, read_activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import (
    ABSENT,
    CURRENT,
    OUTDATED,
    UNUSABLE,
    Recoverability,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, find_obsolete
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

FORMAT = "keyops-status/1"
#: Keys that are named for each cause.
_EXAMPLES = 3


def read_status(
    vault: Vault, survey: Survey, events: Sequence[Event], hosts: Collection[str], inventory: Sequence[str]
) -> Status:
    """The status of a vault that was surveyed.

    Args:
        events: at least those of ``activity.ACTIONS``.
        hosts: all hosts of the inventory.
        inventory: as ``-i`` takes it, for the commands.
    """
    activity = read_activity(vault, survey, events)
    kept = [found for found in survey.keys.values() if not found.key.is_destroyed]
    shares = Counter(agent_id for found in kept for agent_id in _list_holders(found))
    hostless = [found for found in kept if found.key.is_without_host(hosts) and not found.is_written_off]
    retirements = revision_retirement.read(vault, find_obsolete(vault, survey), survey.roster)
    waiting = [each for each in retirements if each.is_waiting]
    alarmed = read_alarms(vault, survey, events)
    status: Status = {
        "format": FORMAT,
        "time": times.write_time(times.now()),
        "vault": vault.place,
        "stale": _explain_stale(vault),
        "counts": _count(kept, len(survey.keys)),
        "not_recoverable": _tally(
            (text, found) for found in kept if found.needs_attention for text in list_causes(found, survey.roster)
        ),
        "written_off": _tally((str(found.key.write_off), found) for found in kept if found.is_written_off),
        "alarms": _tally((reason, survey.keys[key_id]) for key_id, reason in alarmed.items()),
        "at_risk": _tally((text, found) for found in kept if found.risks for text in list_causes(found, survey.roster)),
        "without_host": _tally((found.key.revisions[-1].host, found) for found in hostless),
        "former_agents": _tally((", ".join(found.former_quorum), found) for found in kept if found.former_quorum),
        "holds": _tally((reason, found) for found in kept for reason in dict.fromkeys(found.key.holds)),
        "freezes": _tally((found.key.freeze.reason, found) for found in kept if found.key.freeze),
        "agents": [_describe_agent(agent, shares[agent.agent_id]) for agent in survey.roster.agents],
        "requests": activity.requests,
        "decisions": activity.decisions,
        "retirements": [_describe_retirement(each, survey.roster) for each in retirements],
        "letters": _describe_letters(vault, waiting),
        "deposits": list(_describe_deposits(survey, activity)),
        "drill": activity.drill,
        "problems": [*survey.roster.problems, *_describe_invalid(survey, activity)],
        "next": [],
    }
    waiting_keys = {key_id for each in waiting for key_id in each.key_ids}
    status["next"] = next_steps.list_steps(status, survey, inventory, waiting_keys)
    return status


def read_alarms(vault: Vault, survey: Survey, events: Iterable[Event]) -> dict[str, str]:
    """Return the reason of the alarm of each key that has one and is still archived."""
    reasons = {**alarms.find_in_events(events), **alarms.read_all(vault)}
    return {
        key_id: reason
        for key_id, reason in reasons.items()
        if key_id in survey.keys and not survey.keys[key_id].key.is_destroyed
    }


def _describe_retirement(retirement: RevisionRetirement, roster: Roster) -> RetirementRow:
    end = retirement.wait.end if retirement.is_waiting else None
    return {
        "id": retirement.decision_id,
        "key_count": len(retirement.key_ids),
        "former_agents": retirement.list_former_names(roster),
        "not_before": times.write_time(end) if end else None,
        "objection": retirement.wait.objection,
    }


def _describe_letters(vault: Vault, waiting: Iterable[RevisionRetirement]) -> list[LetterRow]:
    decision_ids = {each.decision_id for each in waiting}
    return [
        {**sent.describe(), "optional": sent.letter.step.subject_id in decision_ids}
        for sent in mailbox.read_open(vault)
    ]


def list_causes(found: Recoverability, roster: Roster) -> list[str]:
    """Why a key is not recoverable, or is at risk."""
    if found.obstacle:
        return [explanations.explain_obstacle(found, roster).text]
    return [explanations.explain_risk(found.routes[0], risk) for risk in found.risks]


def _explain_stale(vault: Vault) -> str | None:
    if move := event_log.find_move(vault):
        return f"the vault was migrated to {move.destination}; set keyops_vault to that one"
    return next(iter(known_heads.list_warnings(vault)), None)


def _list_holders(found: Recoverability) -> set[str]:
    return {agent.agent_id for route in found.routes for agent in route.holders}


def _count(kept: Sequence[Recoverability], total: int) -> KeyCounts:
    recoverable = sum(found.is_recoverable for found in kept)
    return {
        "recoverable": recoverable,
        "at_risk": sum(bool(found.risks) for found in kept),
        "not_recoverable": sum(found.needs_attention for found in kept),
        "written_off": sum(found.is_written_off for found in kept),
        "destroyed": total - len(kept),
    }


def _tally(pairs: Iterable[tuple[str, Recoverability]]) -> list[TallyRow]:
    """A row for each text, with the number of its keys and some of them; the most frequent first."""
    rows: dict[str, TallyRow] = {}
    for text, found in pairs:
        row = rows.get(text) or rows.setdefault(text, {"text": text, "key_count": 0, "examples": []})
        row["key_count"] += 1
        if len(row["examples"]) < _EXAMPLES:
            row["examples"].append(explanations.name_key(found.key))
    return sorted(rows.values(), key=lambda row: (-row["key_count"], row["text"]))


def _describe_agent(agent: Agent, key_count: int) -> AgentRow:
    if agent.can_approve:
        state = "proven" if agent.is_proven else "unproven"
    else:
        state = "lost" if agent.is_lost else "failed"
    return {
        "name": agent.name,
        "agent_id": agent.agent_id,
        "groups": list(agent.groups),
        "state": state,
        "last_proof": agent.proof.created if agent.proof else None,
        "expires": times.write_time(agent.expires),
        "key_count": key_count,
    }


def _describe_deposits(survey: Survey, activity: Activity) -> Iterator[DepositRow]:
    received = {deposit.group: deposit.created for deposit in survey.deposits}
    for group in sorted({*received, *activity.unreceipted}):
        states = Counter(found.deposits.get(group) for found in survey.keys.values())
        yield {
            "group": group,
            "received": received.get(group),
            "awaiting_receipt": activity.unreceipted.get(group),
            "counts": {state: states[state] for state in (CURRENT, OUTDATED, UNUSABLE, ABSENT)},
        }


def _describe_invalid(survey: Survey, activity: Activity) -> Iterator[str]:
    if paths := [*(problem.path for problem in (*survey.invalid, *survey.hidden)), *activity.invalid]:
        yield f"{len(paths)} invalid object(s) in the vault were skipped, such as {paths[0]}"
