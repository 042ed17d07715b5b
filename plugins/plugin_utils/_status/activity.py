# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is under way in a vault: open recovery requests and decisions, deposits without a receipt, and the last drill.

Statements are verified before they count. The event log, which says what was completed, is taken as it is: the audit
and ``verify_log`` verify it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    BannedRefused,
    FormatError,
    HostRefused,
    ObjectNotFound,
    RecoveryError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    DecisionRow,
    DrillRow,
    RequestRow,
    VoteSummary,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import (
    approval_statement,
    decision_statement,
    event_statement,
    request_statement,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import (
    RETIRE_REVISION,
    SHARE_PURPOSES,
    Decision,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions, stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import Recoverability
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The events that ``read_activity`` needs.
ACTIONS = ("recover", "recover_data", "protect", "retire", "lift_hold", "deposit")
_SUBJECT = re.compile(r"(?:request|decision) ([0-9a-f]{64})")
_DEPOSIT = re.compile(r"group (.+): \d+ keys, digest ([0-9a-f]{64})")
_DRILL_OWNER = "drill-"
_LETTERS = ("requests/letter/", "requests/mailbox/")
_PAGE = 200


@dataclass(frozen=True)
class Activity:
    """The rows are those of the status (docs/reference/status.md).

    Attributes:
        unreceipted: by group, when its last deposit was written, if there is no receipt for that one.
        invalid: paths of requests and decisions that do not verify.
    """

    requests: list[RequestRow]
    decisions: list[DecisionRow]
    drill: DrillRow | None
    unreceipted: dict[str, str]
    invalid: list[str]


def read_events(vault: Vault, key_ids: Collection[str] = ()) -> list[Event]:
    """The events of ``ACTIONS``, and the alarms; with key IDs, all events."""
    # Members are sorted, so an unsigned event begins with its action. Parsing the others would double the time.
    beginnings = (b'{"payload":', *(f'{{"action":"{action}"'.encode() for action in ACTIONS))
    wanted = (
        content
        for dummy, content in paging.walk_objects(vault, "events/", _PAGE)
        if key_ids or content.startswith(beginnings) or alarms.may_be_alarm(content)
    )
    return list(event_statement.parse_all(wanted))


def read_activity(vault: Vault, survey: Survey, events: Sequence[Event]) -> Activity:
    """Everything that somebody has begun and nobody has completed."""
    now = times.write_time(times.now())
    done = _list_completed(events)
    requests: list[RequestRow] = []
    decided: list[DecisionRow] = []
    drills = []
    invalid = []
    listed = (path for prefix in ("requests/", "decisions/") for path in paging.walk_paths(vault, prefix))
    for path, content in paging.read_each(vault, (path for path in listed if not path.startswith(_LETTERS)), _PAGE):
        prefix, name = path.split("/", 1)
        try:
            if prefix == "requests":
                request = request_statement.verify(content, name)
                if request.key_owner.startswith(_DRILL_OWNER) and name in done:
                    drills.append(_describe_drill(request, max(done[name].values())))
                if request.expires > now and not _is_void(vault, content):
                    requests += _describe_request(vault, survey, name, request, done.get(name, {}))
            elif content.startswith(b'{"payload":'):  # the others are pages of targets
                decision = decision_statement.verify(content, name)
                if decision.expires > now and decision.purpose != RETIRE_REVISION:  # see revision_retirement.py
                    decided += _describe_decision(vault, survey, name, decision, done.get(name, {}))
        except (FormatError, RecoveryError, ObjectNotFound):
            invalid.append(path)
    return Activity(
        sorted(requests, key=lambda row: row["expires"]),
        sorted(decided, key=lambda row: row["expires"]),
        max(drills, key=lambda row: row["completed"], default=None),
        _find_unreceipted(survey, events),
        invalid,
    )


def _is_void(vault: Vault, envelope: bytes) -> bool:
    try:
        stored_requests.require_standing(vault, envelope)
    except (BannedRefused, HostRefused):
        return True
    return False


def _list_completed(events: Iterable[Event]) -> dict[str, dict[str, str]]:
    """By the ID of a request or decision and by key ID, when it was carried out."""
    done: dict[str, dict[str, str]] = {}
    for event in events:
        if event.action in ACTIONS and event.outcome == "success" and (subject := _SUBJECT.search(event.detail)):
            for key_id in (key_id for key_id, detail in event.keys if detail != "asked for"):
                done.setdefault(subject[1], {}).setdefault(key_id, event.time)
    return done


def _find_unreceipted(survey: Survey, events: Iterable[Event]) -> dict[str, str]:
    written = {
        match[1]: (match[2], event.time)
        for event in events
        if event.action == "deposit" and (match := _DEPOSIT.fullmatch(event.detail))
    }
    received = {deposit.digest for deposit in survey.deposits}
    groups = survey.roster.group_names
    return {group: time for group, (digest, time) in written.items() if digest not in received and group in groups}


def _describe_drill(request: RecoveryRequest, completed: str) -> DrillRow:
    seconds = (times.parse(completed) - times.parse(request.created)).total_seconds()
    return {"host": request.host, "completed": completed, "seconds": max(int(seconds), 0)}


def _list_remaining(survey: Survey, key_ids: Iterable[str], done: Collection[str]) -> list[Recoverability]:
    known = (survey.keys[key_id] for key_id in key_ids if key_id in survey.keys and key_id not in done)
    return [found for found in known if not (found.key.is_destroyed or found.key.condemned_by or found.is_written_off)]


def _describe_request(
    vault: Vault, survey: Survey, request_id: str, request: RecoveryRequest, done: Collection[str]
) -> Iterator[RequestRow]:
    if not (remaining := _list_remaining(survey, request.key_ids, done)):
        return
    envelopes: dict[str, dict[str, list[bytes]]] = {}
    for path, content in paging.walk_objects(vault, f"approvals/{request_id}/", _PAGE):
        key_id, dummy, rest = path.split("/", 2)[2].partition("/")
        envelopes.setdefault(key_id, {}).setdefault(rest.partition("/")[0], []).append(content)
    votes = _Votes(survey.roster)
    for found in remaining:
        poll = approval_statement.make_poll(request_id, request, found.key.key_id, envelopes.get(found.key.key_id, {}))
        votes.count([route.revision for route in found.routes], poll)
    yield {
        "id": request_id,
        "host": request.host,
        "key_owner": request.key_owner,
        "reason": request.reason,
        "drill": request.key_owner.startswith(_DRILL_OWNER),
        "expires": request.expires,
        "key_count": len(remaining),
        **votes.describe(),
    }


def _describe_decision(
    vault: Vault, survey: Survey, decision_id: str, decision: Decision, done: Collection[str]
) -> Iterator[DecisionRow]:
    holds = {target.key_id: target.holds for page in decisions.read_targets(vault, decision) for target in page}
    remaining = _list_remaining(survey, holds, done)
    remaining = [found for found in remaining if found.key.holds or decision.purpose != "lift_hold"]
    if not remaining:
        return
    present = current_revisions.read_present(vault, [found.key.key_id for found in remaining])
    poll = decisions.read_poll(vault, decision_id, decision, present)
    votes = _Votes(survey.roster)
    for revision in (revision for revisions in present.values() for revision in revisions):
        votes.count([revision], poll)  # a decision needs a quorum for every revision
    # A decision does not count for a key that has got a hold since, even if that was released again.
    since = decisions.read_holds(vault, present if decision.purpose not in SHARE_PURPOSES else ())
    held = sum(len(series) != holds[key_id] for key_id, series in since.items())
    summary = votes.describe()
    summary["possible"] = summary["possible"] and held < len(remaining)
    yield {
        "id": decision_id,
        "purpose": decision.purpose,
        "reason": decision.reason,
        "expires": decision.expires,
        "key_count": len(remaining),
        "held": held,
        **summary,
    }


class _Votes:
    """Who has approved one request or decision, and who is awaited. For display: it authorizes nothing."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        self._approved: set[str] = set()
        self._awaited: set[str] = set()
        self._needed = 0
        self._is_possible = True

    def count(self, revisions: Iterable[Record], poll: Poll) -> None:
        """Add a key for which any group of these revisions will do; the one that is closest to a quorum is shown."""
        options = []
        for group in (group for revision in revisions for group in revision.groups):
            tally = count_votes(group, poll)
            awaited = [agent.name for agent in map(self._roster.find, tally.awaited) if agent and agent.can_approve]
            options.append((tally.missing > len(awaited), tally.missing, awaited))
            self._approved.update(agent.name for agent in tally.votes)
        is_short, needed, awaited = min(options, key=lambda option: option[:2], default=(True, 0, []))
        self._needed, self._is_possible = max(self._needed, needed), self._is_possible and not is_short
        self._awaited.update(awaited if needed else ())

    def describe(self) -> VoteSummary:
        """Members of a row."""
        return {
            "approved": sorted(self._approved),
            "awaited": sorted(self._awaited),
            "needed": self._needed,
            "possible": self._is_possible,
        }
