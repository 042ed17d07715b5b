# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the open recovery requests and decisions of a vault, its deposits without a receipt, and its last drill.

Signed statements are verified before they count. The event log, which shows what was completed, is not verified here;
the audit and ``verify_log`` do that.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ....module_utils._base.errors import BannedRefused, FormatError, HostRefused, ObjectNotFound, RecoveryError
from ....module_utils._base.formats import paths, times
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.statements import approval_statement, decision_statement, request_statement
from ....module_utils._pki.statements.decision_statement import RETIRE_REVISION, SHARE_PURPOSES, Decision
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._pki.statements.quorum import Poll, count_votes
from ....module_utils._pki.statements.request_statement import RecoveryRequest
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ....module_utils._protocol.archive_status import DecisionRow, DrillRow, RequestRow, VoteSummary
from ..._custody.approvals import stored_requests, vault_contents
from ..._custody.membership.roster import Roster
from ..._custody.recoverability.assessment import Recoverability
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import (
    alarms,
    current_revisions,
    decisions,
    exported_certificates,
    history_requests,
    kinds,
    logged_archives,
    lost_bans,
    people,
)
from ..._state.log import event_index, policy_notes
from ..._state.vault import paging
from ..._state.vault.contract import Vault

#: The actions of the events that ``read_activity`` needs.
ACTIONS = ("recover", "recover_data", "protect", "retire", "lift_hold", "deposit")
_SUBJECT_PATTERN = re.compile(r"(?:request|decision) ([0-9a-f]{64})")
_DEPOSIT_PATTERN = re.compile(r"group (.+): \d+ keys, digest ([0-9a-f]{64})")
_DRILL_OWNER_PREFIX = "drill-"
_SKIPPED_PREFIXES = kinds.list_prefixes_below(paths.REQUESTS)
_SIGNED_PREFIX = b'{"payload":'
_POLICY_MARKER = policy_notes.MARKER.encode()

#: JSON members are sorted, so an unsigned event begins with its action. Parsing all events would double the time.
_EVENT_PREFIXES = (
    _SIGNED_PREFIX,
    logged_archives.UNSIGNED_PREFIX,
    *(f'{{"action":"{action}"'.encode() for action in ACTIONS),
)
_PAGE_SIZE = 200


@dataclass(frozen=True)
class Activity:
    """The unfinished work in a vault, as rows of the status.

    Attributes:
        drill: The last completed drill.
        unreceipted: By escrow group, the time of its last deposit, if that deposit has no receipt.
        invalid: The paths of recovery requests and decisions that do not verify.
    """

    requests: list[RequestRow]
    decisions: list[DecisionRow]
    drill: DrillRow | None
    unreceipted: dict[str, str]
    invalid: list[str]


def read_events(vault: Vault) -> list[Event]:
    """Return the log events that the status report needs.

    These are the events about recoveries, votes that were carried out, and copies of the archive for escrow agencies,
    and the alarms, some of which have evidence that an archived encryption key is used to sign. The letters also
    need the events of recovery requests that violate the policy. Exports and removals show what was delivered.
    """
    events, _index = read_events_and_index(vault)
    return events


def read_events_and_index(vault: Vault) -> tuple[list[Event], event_index.EventIndex]:
    """Return the result of ``read_events``, and an index of the log that makes the next call faster if it is stored.

    The index has the IDs of the keys that the log shows as archived.
    """
    name = " ".join([*ACTIONS, "alarm", "export"])
    selection = event_index.Selection(name, _may_be_needed, _is_needed, logged_archives.list_key_ids)
    return event_index.read_selected(vault, selection)


def _may_be_needed(content: bytes) -> bool:
    """Return whether the status report may need the log event with these bytes, without parsing it."""
    if content.startswith(_EVENT_PREFIXES) or _POLICY_MARKER in content:
        return True
    return (
        alarms.may_be_alarm(content) or lost_bans.may_be_noted(content) or exported_certificates.may_be_needed(content)
    )


def _is_needed(event: Event) -> bool:
    return (
        event.action in ACTIONS
        or event.outcome == "alarm"
        or policy_notes.is_noted_request(event)
        or lost_bans.is_noted(event)
        or exported_certificates.is_needed(event)
    )


def read_activity(
    vault: Vault, survey: Survey, events: Sequence[Event], known: people.People | None = None
) -> Activity:
    """Return the unfinished work in a vault, and the last recovery drill, for the status report.

    Unfinished are open recovery requests, open decisions that the agents vote on, and copies of the archive whose
    receipt an escrow agency has not confirmed. ``known`` has the people, if the caller has read them.
    """
    now = times.format_time(times.now())
    completed = _find_completion_times(events)
    request_rows: list[RequestRow] = []
    decision_rows: list[DecisionRow] = []
    drills = []
    for_people = {}
    invalid = []
    statement_paths = walk_statement_paths(vault, paths.REQUESTS, paths.DECISIONS)
    for path, content in paging.read_each(vault, statement_paths, _PAGE_SIZE):
        prefix, name = path.split("/", 1)
        completion_times = completed.get(name, {})
        try:
            if prefix == "requests":
                request = request_statement.verify(content, name)
                if request.key_owner.startswith(_DRILL_OWNER_PREFIX) and name in completed:
                    drills.append(_describe_drill(request, max(completion_times.values())))
                if request.expires > now and not _is_request_blocked(vault, content):
                    request_rows += _describe_request(vault, survey, name, request, completion_times)
                    if any(WORK_DIRECTORY in destination for destination in request.places):
                        for_people[name] = request
            elif content.startswith(_SIGNED_PREFIX):  # the other objects are pages that list a decision's keys
                decision = decision_statement.verify(content, name)
                if decision.expires > now and decision.purpose != RETIRE_REVISION:  # see revision_retirement.py
                    decision_rows += _describe_decision(vault, survey, name, decision, completion_times)
        except FormatError, RecoveryError, ObjectNotFound:
            invalid.append(path)

    if any(row["id"] in for_people for row in request_rows):
        known = known or people.read(vault)
        needed = history_requests.find_needed(known.by_id.values(), known.departed)
        withdrawn = {name for name, request in for_people.items() if history_requests.is_withdrawn(request, needed)}
        request_rows = [row for row in request_rows if row["id"] not in withdrawn]

    return Activity(
        requests=sorted(request_rows, key=lambda row: row["expires"]),
        decisions=sorted(decision_rows, key=lambda row: row["expires"]),
        drill=max(drills, key=lambda row: row["completed"], default=None),
        unreceipted=_find_deposits_without_receipt(survey, events),
        invalid=invalid,
    )


def walk_statement_paths(vault: Vault, *prefixes: str) -> Iterator[str]:
    """Yield the vault paths of the recovery requests or decisions under these prefixes.

    The letters to recovery agents and the notes about disk keys that are stored among them are skipped.
    """
    for prefix in prefixes:
        for path in paging.walk_paths(vault, prefix):
            if not path.startswith(_SKIPPED_PREFIXES):
                yield path


def _is_request_blocked(vault: Vault, envelope: bytes) -> bool:
    """Return whether a signed key recovery request (``envelope``) can no longer be carried out because of its origin.

    That is so if its host is compromised or retired, or was rebuilt since, or if a compromised key signed it.
    """
    try:
        stored_requests.require_eligible_requester(vault, envelope)
    except BannedRefused, HostRefused:
        return True
    return False


def find_subject(event: Event) -> str | None:
    """Return the ID of the recovery request or decision that an event names."""
    match = _SUBJECT_PATTERN.search(event.detail)
    return match[1] if match else None


def find_recovered(vault: Vault, request_id: str) -> set[str]:
    """Return the IDs of the keys that the log shows as recovered with a recovery request."""
    return set(_find_completion_times(read_events(vault)).get(request_id, ()))


def _find_completion_times(events: Iterable[Event]) -> dict[str, dict[str, str]]:
    """Return when each recovery request or approved decision was first carried out, by its ID and then by key ID."""
    completed: dict[str, dict[str, str]] = {}
    for event in events:
        if event.action not in ACTIONS or event.outcome != "success":
            continue
        subject = find_subject(event)
        if not subject:
            continue

        for key_id, detail in event.keys:
            if detail != "asked for":
                completion_times = completed.setdefault(subject, {})
                completion_times.setdefault(key_id, event.time)
    return completed


def _find_deposits_without_receipt(survey: Survey, events: Iterable[Event]) -> dict[str, str]:
    """Find the escrow agencies that have not confirmed receiving the last copy of the key archive made for them.

    Return the time of that copy by the name of the agency's recovery group. ``survey`` has the confirmations, and the
    groups in the inventory; other groups are ignored.
    """
    last_deposits = {}
    for event in events:
        if event.action != "deposit":
            continue
        match = _DEPOSIT_PATTERN.fullmatch(event.detail)
        if match:
            group, digest = match.groups()
            last_deposits[group] = (digest, event.time)

    received_digests = {deposit.digest for deposit in survey.deposits}
    current_groups = survey.roster.group_names
    unreceipted = {}
    for group, (digest, time) in last_deposits.items():
        if digest not in received_digests and group in current_groups:
            unreceipted[group] = time
    return unreceipted


def _describe_drill(request: RecoveryRequest, completed: str) -> DrillRow:
    """Describe a test recovery for the status report, with its duration from the request to the time ``completed``."""
    duration = times.parse(completed) - times.parse(request.created)
    seconds = max(int(duration.total_seconds()), 0)
    return {"host": request.host, "completed": completed, "seconds": seconds}


def _list_remaining_keys(survey: Survey, key_ids: Iterable[str], completed: Collection[str]) -> list[Recoverability]:
    """Return the recoverability of those ``key_ids`` for which a recovery or another voted action is still to be done.

    ``survey`` has the recoverability of all archived keys. The IDs in ``completed`` are omitted, as are keys that are
    destroyed or approved for destruction, or whose loss an operator has accepted.
    """
    remaining = []
    for key_id in key_ids:
        if key_id not in survey.keys or key_id in completed:
            continue
        assessed = survey.keys[key_id]
        if not (assessed.key.is_destroyed or assessed.key.destruction_decision_id or assessed.is_written_off):
            remaining.append(assessed)
    return remaining


def _describe_request(
    vault: Vault, survey: Survey, request_id: str, request: RecoveryRequest, completed: Collection[str]
) -> Iterator[RequestRow]:
    """Yield a recovery request's entry for the status report, or nothing if none of its keys remains to be recovered.

    ``completed`` has the IDs of the keys that are already recovered.
    """
    remaining = _list_remaining_keys(survey, request.key_ids, completed)
    if not remaining:
        return

    approvals = read_approvals(vault, request_id)
    revisions = {assessed.key.key_id: assessed.key.revisions for assessed in remaining}
    retired = vault_contents.find_retired_agents(vault, revisions) if approvals else {}
    votes = _ApprovalProgress(survey.roster)
    for assessed in remaining:
        key_id = assessed.key.key_id
        relayed = approvals.get(key_id, {})
        for agent_id in retired.get(key_id, ()):
            relayed.pop(agent_id, None)
        poll = approval_statement.build_poll(request_id, request, key_id, relayed)
        votes.count(_list_approvable_revisions(assessed, request.key_owner), poll, assessed.former_approvers)

    yield {
        "id": request_id,
        "host": request.host,
        "key_owner": request.key_owner,
        "reason": request.reason,
        "drill": request.key_owner.startswith(_DRILL_OWNER_PREFIX),
        "expires": request.expires,
        "key_count": len(remaining),
        **votes.describe(),
    }


def _list_approvable_revisions(assessed: Recoverability, key_owner: str) -> list[Record]:
    """Return the revisions of a key of which agents can release enough shares to a request for this key owner."""
    revisions = []
    for route in assessed.routes:
        if route.revision.key_owner == key_owner and route.stored_share_count >= route.group.threshold:
            revisions.append(route.revision)
    return revisions


def read_approvals(vault: Vault, request_id: str) -> dict[str, dict[str, list[bytes]]]:
    """Return the unverified approvals of a recovery request, by key ID and then by agent ID."""
    approvals: dict[str, dict[str, list[bytes]]] = {}
    for path, content in paging.walk_objects(vault, paths.approvals_of(request_id), _PAGE_SIZE):
        relative_path = path.split("/", 2)[2]
        key_id, _separator, rest = relative_path.partition("/")
        agent_id = rest.partition("/")[0]
        by_agent = approvals.setdefault(key_id, {})
        by_agent.setdefault(agent_id, []).append(content)
    return approvals


def _describe_decision(
    vault: Vault, survey: Survey, decision_id: str, decision: Decision, completed: Collection[str]
) -> Iterator[DecisionRow]:
    """Yield the status report's entry for a decision that the agents vote on, such as to destroy archived keys.

    Yield nothing if no key remains for which to carry it out. ``completed`` has the IDs of the keys that are done.
    """
    hold_counts = {}
    for page in decisions.read_targets(vault, decision):
        for target in page:
            hold_counts[target.key_id] = target.holds

    remaining = _list_remaining_keys(survey, hold_counts, completed)
    if decision.purpose == "lift_hold":
        remaining = [assessed for assessed in remaining if assessed.key.holds]
    if not remaining:
        return

    present = current_revisions.read_current(vault, [assessed.key.key_id for assessed in remaining])
    poll = decisions.read_poll(vault, decision_id, decision, present)
    votes = _ApprovalProgress(survey.roster)
    for revisions in present.values():
        for revision in revisions:
            votes.count([revision], poll)  # a decision needs a quorum for every revision

    # A decision does not apply to a key that was put on hold afterwards, even if that hold has been released.
    holdable_keys = () if decision.purpose in SHARE_PURPOSES else present
    current_counts = decisions.count_holds(vault, holdable_keys)
    held = sum(count != hold_counts[key_id] for key_id, count in current_counts.items())
    summary = votes.describe()
    if held >= len(remaining):
        summary["possible"] = False

    yield {
        "id": decision_id,
        "purpose": decision.purpose,
        "reason": decision.reason,
        "expires": decision.expires,
        "key_count": len(remaining),
        "held": held,
        **summary,
    }


class _GroupProgress(NamedTuple):
    """The approvals that one recovery group still needs, and the names of the agents who could give them."""

    is_impossible: bool
    needed: int
    awaited: list[str]


class _ApprovalProgress:
    """The agents who have approved one recovery request or decision, and those whose approval is awaited.

    This is only for display, and authorizes nothing.
    """

    def __init__(self, roster: Roster) -> None:
        """Start with no approvals counted. ``roster`` has the recovery agents in the inventory."""
        self._roster = roster
        self._approved: set[str] = set()
        self._awaited: set[str] = set()
        self._needed = 0
        self._is_possible = True

    def count(self, revisions: Iterable[Record], poll: Poll, former_approvers: Collection[str] = ()) -> None:
        """Add the recovery agents' approvals for one key to the totals of who has approved and who must still approve.

        ``poll`` has the signed approvals, and ``revisions`` the key's archive records. A quorum of any recovery group
        in them suffices, so the missing approvals are those of the group that is closest to its quorum.
        ``former_approvers`` has the names of former agents who are asked too.
        """
        groups = []
        for revision in revisions:
            for group in revision.groups:
                tally = count_votes(group, poll)
                agents = [self._roster.find(recorded) for recorded in tally.awaited]
                awaited = [agent.name for agent in agents if agent and agent.can_approve]
                former_names = [recorded.name for recorded in tally.awaited if not self._roster.find(recorded)]
                awaited += [name for name in former_names if name in former_approvers]
                groups.append(_GroupProgress(tally.missing > len(awaited), tally.missing, awaited))
                self._approved.update(agent.name for agent in tally.votes)
        if not groups:
            self._is_possible = False
            return

        closest = min(groups, key=lambda progress: (progress.is_impossible, progress.needed))
        self._needed = max(self._needed, closest.needed)
        if closest.is_impossible:
            self._is_possible = False
        if closest.needed:
            self._awaited.update(closest.awaited)

    def describe(self) -> VoteSummary:
        """Return who has approved, who is awaited, how many approvals are missing, and whether a quorum is possible."""
        return {
            "approved": sorted(self._approved),
            "awaited": sorted(self._awaited),
            "needed": self._needed,
            "possible": self._is_possible,
        }
