# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the status as data (``keyops-status/1``). Healthy keys do not add to its size."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import KeyopsError, StateError, VaultError, VaultMoved
from ....module_utils._base.formats import times
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.archive_status import (
    AgentRow,
    CertificateSummary,
    DepositRow,
    DifferenceRow,
    KeyCounts,
    LetterRow,
    NextStepRow,
    RetirementRow,
    Status,
    TallyRow,
    UnlistedHostRow,
    VolumeRow,
)
from ..._custody.approvals import mailbox
from ..._custody.membership.roster import Agent, Roster
from ..._custody.recoverability import explanations
from ..._custody.recoverability.assessment import ABSENT, CURRENT, OUTDATED, UNUSABLE, Recoverability
from ..._custody.recoverability.survey import Survey, find_obsolete
from ..._custody.retention import revision_retirement
from ..._custody.retention.revision_retirement import RevisionRetirement
from ..._state.ledger import alarms, lost_bans
from ..._state.ledger.differences import Difference
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.log import event_log, known_heads
from ..._state.vault.contract import Vault
from . import (
    certificate_states,
    deliveries,
    delivery_steps,
    incident_steps,
    key_differences,
    next_steps,
    unlisted_hosts,
    volume_states,
)
from .activity import Activity, read_activity
from .deliveries import Deliveries
from .recommendation import Recommendation
from .undeclared_items import InventoryItems, ManagedKey

FORMAT = "keyops-status/1"
#: The maximum number of keys that are named for each cause.
_MAX_EXAMPLES = 3


@dataclass(frozen=True)
class _AlreadyRead:
    """The facts that the caller of ``read_status`` has read. Each that is None must still be read."""

    certificates: certificate_states.CertificateReport | None
    volumes: Sequence[VolumeRow] | None
    differences: Sequence[Difference] | None
    open_steps: Sequence[Obligation] | None
    delivered: Deliveries | None


@dataclass(frozen=True)
class _Facts:
    """What the status needs from the vault, in addition to the survey.

    Attributes:
        stale: Why the vault may be out of date, or None.
        alarm_reasons: By key ID, the evidence that an archived key also signs.
        open_steps: What incidents still lack.
        history_requests: The IDs of the open recovery requests for people's own earlier keys.
        data_requests: The IDs of the open recovery requests for people's data.
        requests_without_item: By ID, the keys of those that restore a key without an item.
        undeclared: By key ID, each undeclared key that cannot be recovered.
        stolen: By host and key ID, the stolen archived keys that are still in use, and that a team's play manages.
    """

    time: str
    address: str
    stale: KeyopsError | None
    retirements: Sequence[RevisionRetirement]
    alarm_reasons: Mapping[str, str]
    open_steps: Sequence[Obligation]
    delivered: Deliveries
    activity: Activity
    certificates: certificate_states.CertificateReport
    volumes: Sequence[VolumeRow]
    differences: list[tuple[DifferenceRow, Remedy]]
    unlisted_hosts: list[UnlistedHostRow]
    letters: list[LetterRow]
    history_requests: Collection[str]
    data_requests: Collection[str]
    requests_without_item: Mapping[str, Sequence[ManagedKey]]
    undeclared: Mapping[str, ManagedKey]
    stolen: Mapping[tuple[str, str], ManagedKey]


@dataclass(frozen=True)
class _KeyTallies:
    """The members of the status that group the archived keys by a cause, a host or a reason."""

    not_recoverable: list[TallyRow]
    written_off: list[TallyRow]
    at_risk: list[TallyRow]
    without_host: list[TallyRow]
    former_agents: list[TallyRow]
    holds: list[TallyRow]
    freezes: list[TallyRow]


def read_status(
    vault: Vault,
    survey: Survey,
    events: Sequence[Event],
    hosts: Collection[str],
    inventory: Sequence[str],
    certificates: certificate_states.CertificateReport | None = None,
    volumes: Sequence[VolumeRow] | None = None,
    differences: Sequence[Difference] | None = None,
    open_steps: Sequence[Obligation] | None = None,
    delivered: Deliveries | None = None,
    items: InventoryItems | None = None,
) -> tuple[Status, list[Remedy]]:
    """Return a vault's status: the recoverability of its keys, its agents, unfinished work and recommended actions.

    1. Read the facts that the caller has not read yet. No later step uses the vault.
    2. Describe them.
    3. Recommend the next steps.

    Args:
        survey: The recoverability of every archived key.
        events: The entries of the event log; at least those that ``activity.read_events`` returns.
        hosts: All hosts in the inventory.
        inventory: The inventory sources, as ``-i`` takes them, for the recommended commands.
        certificates: The report on the hosts' certificates, if the caller has already read it.
        volumes: Likewise, their LUKS volumes.
        differences: The keys that the hosts lack, if the caller has inspected them.
        open_steps: What incidents still lack, if the caller has already read it.
        delivered: Likewise, the people and the delivered certificates.
        items: What the inventory declares. Without it, every key counts as declared.

    Returns:
        The status, and the remedies whose texts it has.
    """
    known = _AlreadyRead(certificates, volumes, differences, open_steps, delivered)
    facts = _read_facts(vault, survey, events, hosts, inventory, items or InventoryItems(), known)  # 1
    status = _describe_status(facts, survey, hosts)  # 2
    recommended = _recommend_steps(status, facts, survey, hosts, inventory)  # 3
    status["next"] = [NextStepRow(text=step.remedy.text, command=step.command) for step in recommended]
    offered = [facts.stale.remedy] if facts.stale else []
    offered += volume_states.list_remedies(facts.volumes, survey)
    offered += (remedy for _row, remedy in facts.differences)
    return status, [*offered, *(step.remedy for step in recommended)]


def _read_facts(
    vault: Vault,
    survey: Survey,
    events: Sequence[Event],
    hosts: Collection[str],
    inventory: Sequence[str],
    items: InventoryItems,
    known: _AlreadyRead,
) -> _Facts:
    """Read everything that the status needs from the vault, except what is ``known``."""
    retirements = revision_retirement.read(vault, find_obsolete(vault, survey), survey.roster)
    alarm_reasons = read_alarms(vault, survey, events)
    differences = known.differences
    if differences is None:
        differences = key_differences.find(vault, survey, events, hosts)
    open_steps = known.open_steps
    if open_steps is None:
        open_steps = incident_steps.find(vault, survey, hosts)
    delivered = known.delivered or deliveries.read(vault, survey.archives, events)
    activity = read_activity(vault, survey, events, delivered.people)
    certificates = known.certificates or certificate_states.read_report(vault, hosts, events, delivered.in_use, items)

    open_requests = {request["id"] for request in activity.requests}
    return _Facts(
        time=times.format_time(times.now()),
        address=vault.address,
        stale=_find_staleness(vault) or lost_bans.find_error(vault, events),
        retirements=retirements,
        alarm_reasons=alarm_reasons,
        open_steps=open_steps,
        delivered=delivered,
        activity=activity,
        certificates=certificates,
        volumes=known.volumes or volume_states.read_rows(vault, survey, hosts),
        differences=key_differences.describe(vault, differences, survey, inventory, items),
        unlisted_hosts=unlisted_hosts.read_rows(vault, survey, hosts),
        letters=_describe_letters(vault, _select_waiting(retirements), open_requests),
        history_requests=delivery_steps.find_history_requests(vault, delivered.people, activity.requests),
        data_requests=delivery_steps.find_data_requests(vault, delivered.people, activity.requests),
        requests_without_item=items.find_requests_without_item(vault, activity.requests),
        undeclared=items.find_unrecoverable(vault, survey, hosts),
        stolen=_find_stolen_keys_of_plays(vault, open_steps, items),
    )


def _find_stolen_keys_of_plays(
    vault: Vault, open_steps: Iterable[Obligation], items: InventoryItems
) -> dict[tuple[str, str], ManagedKey]:
    in_use = {(step.host, step.key_id) for step in open_steps if step.kind is Kind.REPLACE_STOLEN_KEY}
    found = items.find_archived(vault, {host for host, _key_id in in_use}, {key_id for _host, key_id in in_use})
    return {name: key for name, key in found.items() if name in in_use and key.manager.is_play}


def _describe_status(facts: _Facts, survey: Survey, hosts: Collection[str]) -> Status:
    """Return the status without its next steps."""
    roster = survey.roster
    archived = [item for item in survey.keys.values() if not item.key.is_destroyed]
    tallies = _tally_archived_keys(archived, roster, hosts)
    return {
        "format": FORMAT,
        "time": facts.time,
        "vault": facts.address,
        "stale": str(facts.stale) if facts.stale else None,
        "counts": _count_keys_by_state(archived, len(survey.keys)),
        "certificates": _omit_stations(facts.certificates.summary, facts.delivered),
        "delivered": deliveries.summarize(facts.delivered),
        "disks": volume_states.summarize(facts.volumes),
        "differences": [row for row, _remedy in facts.differences],
        "unfinished_departures": [step.person for step in facts.open_steps if step.kind is Kind.FINISH_DEPARTURE],
        "not_recoverable": tallies.not_recoverable,
        "written_off": tallies.written_off,
        "alarms": _tally_keys((reason, survey.keys[key_id]) for key_id, reason in facts.alarm_reasons.items()),
        "at_risk": tallies.at_risk,
        "without_host": tallies.without_host,
        "unlisted_hosts": facts.unlisted_hosts,
        "former_agents": tallies.former_agents,
        "holds": tallies.holds,
        "freezes": tallies.freezes,
        "agents": _describe_agents(roster, archived),
        "requests": facts.activity.requests,
        "decisions": facts.activity.decisions,
        "retirements": [_describe_retirement(retirement, roster) for retirement in facts.retirements],
        "letters": facts.letters,
        "deposits": list(_describe_deposits(survey, facts.activity)),
        "drill": facts.activity.drill,
        "problems": [*roster.problems, *_describe_invalid_objects(survey, facts.activity, facts.delivered)],
        "next": [],
    }


def _recommend_steps(
    status: Status, facts: _Facts, survey: Survey, hosts: Collection[str], inventory: Sequence[str]
) -> list[Recommendation]:
    """Return the actions that the operator should take next."""
    waiting_key_ids: set[str] = set()
    for retirement in _select_waiting(facts.retirements):
        waiting_key_ids.update(retirement.key_ids)
    open_steps = [step for step in facts.open_steps if (step.host, step.key_id) not in facts.stolen]
    incidents = next_steps.recommend_declaring(facts.stolen.values(), "is stolen, and still in use", inventory)
    return next_steps.list_steps(
        status,
        survey,
        inventory,
        waiting_key_ids,
        [*incidents, *incident_steps.recommend(open_steps, hosts, inventory)],
        delivery_steps.recommend(facts.delivered, inventory),
        facts.history_requests,
        facts.data_requests,
        facts.requests_without_item,
        facts.certificates,
        facts.undeclared,
    )


def _select_waiting(retirements: Iterable[RevisionRetirement]) -> list[RevisionRetirement]:
    """Return the destructions of obsolete key shares that only a waiting period still delays."""
    return [retirement for retirement in retirements if retirement.is_waiting]


def _omit_stations(summary: CertificateSummary, delivered: Deliveries) -> CertificateSummary:
    """Remove the stations from the summary's hosts without recorded certificates, and return the summary."""
    stations = {row["host"] for row in delivered.rows}
    summary["unrecorded_hosts"] = [host for host in summary["unrecorded_hosts"] if host not in stations]
    return summary


def _tally_archived_keys(archived: Sequence[Recoverability], roster: Roster, hosts: Collection[str]) -> _KeyTallies:
    """Group the archived keys by each condition that the status reports."""
    unrecoverable = [item for item in archived if item.needs_attention]
    at_risk = [item for item in archived if item.risks]
    hostless = [item for item in archived if item.key.is_host_missing(hosts) and not item.is_written_off]
    return _KeyTallies(
        not_recoverable=_tally_keys(_pair_with_causes(unrecoverable, roster)),
        written_off=_tally_keys((str(item.key.write_off), item) for item in archived if item.is_written_off),
        at_risk=_tally_keys(_pair_with_causes(at_risk, roster)),
        without_host=_tally_keys((item.key.revisions[-1].host, item) for item in hostless),
        former_agents=_tally_keys((", ".join(item.former_quorum), item) for item in archived if item.former_quorum),
        holds=_tally_keys(_pair_with_hold_reasons(archived)),
        freezes=_tally_keys((item.key.freeze.reason, item) for item in archived if item.key.freeze),
    )


def _pair_with_causes(keys: Iterable[Recoverability], roster: Roster) -> Iterator[tuple[str, Recoverability]]:
    """Yield each reason why a key is unrecoverable or at risk, together with that key."""
    for assessed in keys:
        for cause in list_causes(assessed, roster):
            yield cause, assessed


def _pair_with_hold_reasons(keys: Iterable[Recoverability]) -> Iterator[tuple[str, Recoverability]]:
    """Yield each distinct reason for a legal hold on a key, together with that key."""
    for assessed in keys:
        for reason in dict.fromkeys(assessed.key.holds):
            yield reason, assessed


def read_alarms(vault: Vault, survey: Survey, events: Iterable[Event]) -> dict[str, str]:
    """Return, by key ID, the recorded evidence that an encryption key also signs, for keys that are still archived."""
    all_reasons = dict(alarms.find_in_events(events))
    all_reasons.update(alarms.read_all(vault))

    reasons = {}
    for key_id, reason in all_reasons.items():
        if key_id in survey.keys and not survey.keys[key_id].key.is_destroyed:
            reasons[key_id] = reason
    return reasons


def _describe_retirement(retirement: RevisionRetirement, roster: Roster) -> RetirementRow:
    """Return the status report's entry for a pending destruction of former agents' obsolete key shares."""
    end = retirement.wait.end if retirement.is_waiting else None
    return {
        "id": retirement.decision_id,
        "key_count": len(retirement.key_ids),
        "former_agents": retirement.list_former_names(roster),
        "not_before": times.format_time(end) if end else None,
        "objection": retirement.wait.objection,
    }


def _describe_letters(vault: Vault, waiting: Iterable[RevisionRetirement], open_requests: set[str]) -> list[LetterRow]:
    """Return the status report's entry for each unanswered task message (letter) to a recovery agent.

    A message is marked as optional if it is about one of ``waiting``: the destructions of obsolete key shares that only
    a waiting period still delays. One about a recovery request that is no longer open is omitted.
    """
    decision_ids = {retirement.decision_id for retirement in waiting}
    rows: list[LetterRow] = []
    for sent in mailbox.read_outstanding(vault):
        if sent.letter.step.name == "approve" and sent.letter.step.subject_id not in open_requests:
            continue
        is_optional = sent.letter.step.subject_id in decision_ids
        rows.append({**sent.describe(), "optional": is_optional})
    return rows


def list_causes(assessed: Recoverability, roster: Roster) -> list[str]:
    """Return the reasons why an archived key is not recoverable or is at risk, as text for the user."""
    if assessed.obstacle:
        return [explanations.explain_obstacle(assessed, roster).text]
    return [explanations.explain_risk(assessed.routes[0], risk) for risk in assessed.risks]


def _find_staleness(vault: Vault) -> KeyopsError | None:
    """Return an error if the vault was migrated, rolled back or replaced, or if a rollback cannot be detected."""
    migration = event_log.find_migration(vault)
    if migration:
        return VaultMoved(migration.explain())

    doubts = known_heads.list_doubts(vault)
    if doubts:
        return VaultError(doubts[0].cause, doubts[0].remedy)
    try:
        return known_heads.find_replacement(vault)
    except StateError as error:
        return error


def _collect_holder_ids(assessed: Recoverability) -> set[str]:
    """Return the IDs of the agents who can approve the recovery of an archived key."""
    agent_ids = set()
    for route in assessed.routes:
        for agent in route.holders:
            agent_ids.add(agent.agent_id)
    return agent_ids


def _count_keys_by_state(archived: Sequence[Recoverability], total: int) -> KeyCounts:
    """Count the archived keys that are recoverable, at risk, unrecoverable or destroyed.

    Unrecoverable keys whose loss an operator has accepted are counted separately, as ``written_off``. ``total``
    includes the destroyed keys, which ``archived`` omits.
    """
    return {
        "recoverable": sum(item.is_recoverable for item in archived),
        "at_risk": sum(bool(item.risks) for item in archived),
        "not_recoverable": sum(item.needs_attention for item in archived),
        "written_off": sum(item.is_written_off for item in archived),
        "destroyed": total - len(archived),
    }


def _tally_keys(pairs: Iterable[tuple[str, Recoverability]]) -> list[TallyRow]:
    """Group pairs of a text (such as a cause) and a key by their text, most frequent first.

    Return each text with its number of keys, and the names of a few of them.
    """
    rows: dict[str, TallyRow] = {}
    for text, assessed in pairs:
        if text not in rows:
            rows[text] = {"text": text, "key_count": 0, "examples": []}
        row = rows[text]
        row["key_count"] += 1
        if len(row["examples"]) < _MAX_EXAMPLES:
            row["examples"].append(explanations.format_key_name(assessed.key))
    return sorted(rows.values(), key=lambda row: (-row["key_count"], row["text"]))


def _describe_agents(roster: Roster, archived: Iterable[Recoverability]) -> list[AgentRow]:
    """Return the status report's entry for each recovery agent."""
    keys_per_agent: Counter[str] = Counter()
    for item in archived:
        keys_per_agent.update(_collect_holder_ids(item))
    return [_describe_agent(agent, keys_per_agent[agent.agent_id]) for agent in roster.agents]


def _describe_agent(agent: Agent, key_count: int) -> AgentRow:
    """Return the status report's entry for a recovery agent who can approve the recovery of ``key_count`` keys."""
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
        "expires": times.format_time(agent.expires),
        "key_count": key_count,
    }


def _describe_deposits(survey: Survey, activity: Activity) -> Iterator[DepositRow]:
    """Yield the status report's entry for each escrow agency for which a copy of the key archive was made.

    An entry has the time of the last copy that the agency confirmed receiving, that of any unconfirmed copy, and the
    numbers of keys that are up to date, outdated, unusable or absent in the confirmed copy.
    """
    received = {deposit.group: deposit.created for deposit in survey.deposits}
    for group in sorted(received.keys() | activity.unreceipted.keys()):
        states = Counter(assessed.deposits.get(group) for assessed in survey.keys.values())
        yield {
            "group": group,
            "received": received.get(group),
            "awaiting_receipt": activity.unreceipted.get(group),
            "counts": {state: states[state] for state in (CURRENT, OUTDATED, UNUSABLE, ABSENT)},
        }


def _describe_invalid_objects(survey: Survey, activity: Activity, delivered: Deliveries) -> Iterator[str]:
    """Yield one message about the invalid archive records, recovery requests, decisions and person notes, if any."""
    paths = [problem.path for problem in survey.invalid]
    paths += [problem.path for problem in survey.hidden]
    paths += activity.invalid
    paths += delivered.people.damaged
    if paths:
        yield f"{len(paths)} invalid object(s) in the vault were skipped, such as {paths[0]}"
