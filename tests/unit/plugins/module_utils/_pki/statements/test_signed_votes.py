# SPDX-License-Identifier: GPL-3.0-or-later

"""Which signed statements are votes, and how many are missing."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents.memory_archive import REQUEST_ID, get_recorded_agent, sign_approval

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ApprovalMismatch, SignatureInvalid
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import Approval

ANNA, BEN, CARL = (get_recorded_agent(name) for name in ("anna", "ben", "carl"))
GROUP = RecordedGroup("office", 2, "", (ANNA, BEN, CARL))


def build_poll(envelopes):
    by_id = {agent.agent_id: signed for agent, signed in envelopes.items()}
    return quorum.Poll(Approval, {"request_id": REQUEST_ID}, excluded=(), envelopes=by_id)


@pytest.mark.parametrize(("count", "missing"), [(0, 2), (1, 1), (2, 0), (3, 0)])
def test_the_tally_says_who_has_voted_and_how_many_are_missing(count, missing):
    voters = GROUP.agents[:count]
    poll = build_poll({agent: [sign_approval(agent.name)] for agent in voters})
    tally = quorum.count_votes(GROUP, poll)
    assert (tuple(tally.votes), tally.awaited, tally.missing) == (voters, GROUP.agents[count:], missing)
    assert quorum.would_reach_quorum(GROUP, voters) is (missing == 0)
    assert quorum.has_voted(BEN, poll) is (BEN in voters)


@pytest.mark.parametrize(
    ("signer", "changes", "error_class"),
    [
        ("ben", {"agent_id": ANNA.agent_id}, SignatureInvalid),
        ("anna", {"agent_id": BEN.agent_id}, ApprovalMismatch),
        ("anna", {"request_id": "0" * 64}, ApprovalMismatch),
    ],
    ids=["another signer", "another agent", "another purpose"],
)
def test_an_invalid_statement_is_reported_and_is_no_vote(signer, changes, error_class):
    reported = []
    poll = build_poll({ANNA: [sign_approval(signer, **changes)]})
    tally = quorum.count_votes(GROUP, poll, report=lambda agent, error: reported.append((agent, type(error))))
    assert not tally.votes
    assert reported == [(ANNA, error_class)]


def test_the_newest_accepted_statement_is_the_vote():
    times = [f"2026-01-0{day}T12:00:00Z" for day in (1, 2, 3)]
    poll = build_poll({ANNA: [sign_approval("anna", created=time) for time in times]})

    def reject_last(_agent, approval):
        return None if approval.created == times[2] else approval.created

    assert quorum.count_votes(GROUP, poll, accept=reject_last).votes == {ANNA: times[1]}


def test_a_signing_key_that_is_listed_twice_has_one_vote():
    group = replace(GROUP, agents=(ANNA, replace(BEN, signing_certificate=ANNA.signing_certificate)))
    tally = quorum.count_votes(group, build_poll({}), granted=[ANNA])
    assert (tally.votes, tally.awaited, tally.missing) == ({ANNA: True}, (), 1)
