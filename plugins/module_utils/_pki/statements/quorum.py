# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The quorum rule of recovery, unfreezing, decisions and changes of agents. ``count_votes`` is its only implementation.

1. Signature: a vote is a statement that verifies with the agent's signing certificate in the *archive record*.
2. Purpose: the statement has the right type, and names what is being decided.
3. Exclusion: an excluded agent has no vote, whichever of their two keys is named.
4. One signing key has one vote, however often a group lists it.
5. Threshold: the group's threshold in the archive record applies.

Whether there are enough *shares* to decrypt a key is a separate question (``released_shares.py``).
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import FormatError, KeyopsError, RecoveryError
from ..._base.formats.record import RecordedAgent, RecordedGroup
from ..keys.identity import key_id_of_certificate
from .codec import Statement

_get_signer_id = functools.lru_cache(maxsize=1024)(key_id_of_certificate)  # every record has the same few agents


@dataclass(frozen=True)
class Poll:
    """One question to the agents, and their unverified answers.

    Attributes:
        kind: The type of statement that is a vote.
        purpose: The member values that a vote must have. ``agent_id`` must be the voter's, unless it is given here.
        excluded: The IDs of encryption or signing keys whose holders have no vote.
        envelopes: By agent ID, the DSSE envelopes, oldest first.
    """

    kind: type[Statement]
    purpose: Mapping[str, object]
    excluded: Collection[str]
    envelopes: Mapping[str, Sequence[bytes]] = field(repr=False)


@dataclass(frozen=True)
class Tally:
    """The outcome of a poll in one group.

    Attributes:
        votes: By agent, in the group's order, the result of ``accept``, or True for an agent in ``granted``.
        awaited: The agents who may vote and have not.
        missing: The number of further votes that the quorum needs.
    """

    votes: Mapping[RecordedAgent, Any] = field(repr=False)
    awaited: tuple[RecordedAgent, ...]
    missing: int

    @property
    def has_quorum(self) -> bool:
        """Whether the votes reach the group's threshold."""
        return not self.missing


def count_votes(
    group: RecordedGroup,
    poll: Poll,
    granted: Collection[RecordedAgent] = (),
    accept: Callable[[RecordedAgent, Any], Any] = lambda _agent, statement: statement,
    report: Callable[[RecordedAgent, KeyopsError], None] = lambda _agent, _error: None,
) -> Tally:
    """Count the valid signed approvals of a recovery group's agents; return who voted, who has not, and the shortfall.

    An approval in ``poll`` counts if it verifies with the agent's certificate in ``group``, names what is being
    decided, and ``poll`` does not exclude the agent (as it does a requester). Each signing key has one vote.

    Args:
        granted: Agents who count without an approval, such as the author of a decision that the caller has verified.
        accept: A further condition on a valid statement. It returns the vote to record, or None to reject it.
        report: Receives the agent and the error for each approval that does not verify or is about something else.
    """

    def find_vote(agent: RecordedAgent) -> Any:
        """Return a recovery agent's newest valid signed approval, as the callback ``accept`` converts it, or None."""
        for envelope in reversed(poll.envelopes.get(agent.agent_id, ())):
            try:
                statement = _verify(poll.kind, envelope, agent.signing_certificate)  # 1
                statement.require({"agent_id": agent.agent_id, **poll.purpose})  # 2
            except (FormatError, RecoveryError) as error:
                report(agent, error)
                continue

            vote = accept(agent, statement)
            if vote is not None:
                return vote
        return None

    votes: dict[str, tuple[RecordedAgent, Any]] = {}
    awaited = []
    for agent in group.agents:
        signer = _get_signer_id(agent.signing_certificate)
        if signer in poll.excluded or agent.agent_id in poll.excluded:  # 3
            continue
        if signer in votes:  # 4
            continue

        vote = True if agent in granted else find_vote(agent)
        if vote is None:
            awaited.append(agent)
        else:
            votes[signer] = (agent, vote)

    missing = max(group.threshold - len(votes), 0)  # 5
    return Tally(dict(votes.values()), tuple(awaited), missing)


def has_voted(agent: RecordedAgent, poll: Poll) -> bool:
    """Return whether a recovery agent may take part in a vote (``poll``), and has signed a valid approval in it."""
    group_of_one = RecordedGroup("", 1, "", (agent,))
    return bool(count_votes(group_of_one, poll).votes)


def would_reach_quorum(group: RecordedGroup, agents: Collection[RecordedAgent]) -> bool:
    """Return whether the approvals of these agents would reach the recovery group's threshold."""
    empty_poll = Poll(Statement, purpose={}, excluded=(), envelopes={})
    return count_votes(group, empty_poll, granted=agents).has_quorum


def _verify(kind: Any, envelope: bytes, certificate: bytes) -> Statement:
    """Verify a DSSE envelope with a DER certificate, and return its payload as an instance of the class ``kind``.

    Results are cached, including errors, which are raised again.
    """
    outcome = _verify_cached(kind, envelope, certificate)
    if isinstance(outcome, Statement):
        return outcome
    error_class, message = outcome
    raise error_class(message)


@functools.lru_cache(maxsize=1024)  # one envelope, valid or not, may be about thousands of keys
def _verify_cached(kind: Any, envelope: bytes, certificate: bytes) -> Statement | tuple[type[KeyopsError], str]:
    """Verify a DSSE envelope with a DER certificate, and return its payload as an instance of the class ``kind``.

    On failure, return the error's class and message instead of raising it, so that failures are cached too.
    """
    try:
        return kind.verify(envelope, certificate)
    except (FormatError, RecoveryError) as error:
        return type(error), str(error)
