# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Who follows whom in a recovery group, and which revisions of a record are superseded by that.

An agent is followed by whom its own signed handover names. When it is lost, m agents of its group name the successor:
one of them, who works out the lost share, signs the handover, and the others have released their shares to it for that.

A whole group is followed by a new one, with another threshold or number of agents, when m of its agents name that, and
an agent of the new one has proven its shares.

A later revision supersedes an earlier one when it has the same sealed key and the same groups, but for agents and
groups that are followed by those in their places there. Nobody else can supersede a revision: a forged copy hides no
genuine one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.share_text import hash_values
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import takeover_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import (
    NewGroup,
    Successor,
    make_group_id,
)

#: The ID of a successor or of a new group, and that of an agent who has said something about it.
Pair = tuple[str, str]
#: Envelopes of handovers without any share, who follows whom; and of takeovers that prove the shares of a new group.
Statements = Mapping[Pair, Sequence[bytes]]
#: Of a key: the number of a revision, and the name of a group.
Place = tuple[str, int, str]
#: A group, and the one in its place in a later revision.
_Change = tuple[RecordedGroup, RecordedGroup]


@dataclass(frozen=True)
class Word:
    """What a handover says without its shares: who is followed by whom; and whom the shares are for, if another."""

    agent_id: str
    successor: Successor | NewGroup
    recipient_id: str


def list_pairs(revisions: Sequence[Record]) -> set[Pair]:
    """The pairs whose statements say whether any of these revisions is superseded."""
    pairs: set[Pair] = set()
    for earlier, later in _list_candidates(revisions):
        for before, after in _list_changes(earlier, later):
            if _is_same_secret(before, after):
                new = [new.agent_id for old, new in zip(before.agents, after.agents) if old != new]
                pairs.update((agent_id, signer.agent_id) for agent_id in new for signer in before.agents)
            if not _is_same_secret(before, after) or before.threshold == 1:  # where all have the same share
                pairs.update(
                    list_group_pairs(before, identify_group(after), (agent.agent_id for agent in after.agents))
                )
    return pairs


def list_group_pairs(before: RecordedGroup, group_id: str, agent_ids: Iterable[str]) -> set[Pair]:
    """The pairs whose statements say whether a new group, with these agents, follows a group."""
    return {(group_id, agent_id) for agent_id in (*agent_ids, *(agent.agent_id for agent in before.agents))}


def find_superseded(revisions: Sequence[Record], statements: Statements) -> frozenset[int]:
    """Numbers of the superseded revisions of one key."""
    followed = [
        (earlier, later)
        for earlier, later in _list_candidates(revisions)
        if (changes := _list_changes(earlier, later))
        and all(_has_followed(earlier, before, after, statements) for before, after in changes)
    ]
    superseded = {earlier.number for earlier, dummy in followed}
    # Some of the changes alone are superseded by all of them: who has agreed to one may have left by another.
    between = {middle.number for pair in followed for middle in revisions if _is_between(middle, *pair)}
    return frozenset(superseded | between)


def _is_between(middle: Record, earlier: Record, later: Record) -> bool:
    """Whether a revision has each agent from the earlier or from the later of two others, and is neither of them."""
    if middle.sealed_key != later.sealed_key or middle.groups in (earlier.groups, later.groups):
        return False
    pairs = list(zip(earlier.groups, middle.groups, later.groups))
    return len(earlier.groups) == len(middle.groups) == len(later.groups) and all(
        (first.name, first.kek_id) == (group.name, group.kek_id)
        and _is_same_secret(first, group)
        and _is_same_secret(group, last)
        and all(agent in (old, new) for old, agent, new in zip(first.agents, group.agents, last.agents))
        for first, group, last in pairs
    )


def _list_candidates(revisions: Sequence[Record]) -> Iterator[tuple[Record, Record]]:
    return (
        (earlier, later)
        for earlier in revisions
        for later in revisions
        if earlier.number < later.number and earlier.sealed_key == later.sealed_key
    )


def _list_changes(earlier: Record, later: Record) -> list[_Change]:
    """Each group that another one has replaced; empty when more than that is different, or nothing."""
    if len(earlier.groups) != len(later.groups):
        return []
    pairs = list(zip(earlier.groups, later.groups))
    if any((before.name, before.kek_id) != (after.name, after.kek_id) for before, after in pairs):
        return []
    return [
        (before, after)
        for before, after in pairs
        if before.agents != after.agents or not _is_same_secret(before, after)
    ]


def _is_same_secret(before: RecordedGroup, after: RecordedGroup) -> bool:
    """Whether the agents have the same shares, whoever they are."""
    return (before.threshold, before.share_digests) == (after.threshold, after.share_digests)


def identify_group(group: RecordedGroup) -> str:
    """Its group ID."""
    return make_group_id(group.name, group.threshold, (agent.agent_id for agent in group.agents))


def _has_followed(revision: Record, before: RecordedGroup, after: RecordedGroup, statements: Statements) -> bool:
    if _is_same_secret(before, after):
        replaced = [(old, new) for old, new in zip(before.agents, after.agents) if old != new]
        if all(_is_followed(before, old, new, statements) for old, new in replaced):
            return True
    place = (revision.key_id, revision.number, before.name)
    return any(
        new.is_group(after) and hash_values(after.share_digests) in find_proven(new, statements).get(place, ())
        for new in list_agreed(before, identify_group(after), statements)
    )


def _is_followed(group: RecordedGroup, old: RecordedAgent, new: RecordedAgent, statements: Statements) -> bool:
    return any(
        (successor := find_successor(envelope, group, old, signer, statements)) and successor.is_agent(new)
        for signer in group.agents
        for envelope in statements.get((new.agent_id, signer.agent_id), ())
    )


def list_agreed(group: RecordedGroup, group_id: str, statements: Statements) -> list[NewGroup]:
    """The new groups of this ID that m agents of a group have put into its place. They differ in their provers."""
    return [
        word.successor
        for signer in group.agents
        for envelope in statements.get((group_id, signer.agent_id), ())
        if (word := read_word(envelope, signer.signing_certificate))
        and isinstance(word.successor, NewGroup)
        and not word.recipient_id
        and (word.successor.name, word.successor.prover_id != signer.agent_id) == (group.name, True)
        and _have_agreed(group, word, signer, statements)
    ]


def find_proven(new: NewGroup, statements: Statements) -> Mapping[Place, frozenset[str]]:
    """By place the shares of a new group that its prover has proven, each time the digest of all their digests."""
    envelopes = tuple(statements.get((new.agent_id, new.prover_id), ()))
    return _merge_proven(envelopes, new.agent_id, new.prover_id, new.prover.signing_certificate)


@lru_cache(maxsize=4)  # some hundred keys are in one envelope, and each key asks for all of them
def _merge_proven(
    envelopes: tuple[bytes, ...], group_id: str, prover_id: str, signing_certificate: bytes
) -> Mapping[Place, frozenset[str]]:
    proven: dict[Place, frozenset[str]] = {}
    for share in takeover_statement.list_verified_shares(envelopes, signing_certificate, prover_id, group_id):
        proven[share.place] = proven.get(share.place, frozenset()) | {share.share_digests}
    return proven


def is_concerned(group: RecordedGroup, agent_id: str, successor: Successor | NewGroup) -> bool:
    """Whether this agent leaves a group, or the group gets other agents or another threshold."""
    if isinstance(successor, NewGroup):
        return group.name == successor.name and not successor.is_group(group)
    return any(agent.agent_id == agent_id for agent in group.agents)


def find_successor(
    envelope: bytes, group: RecordedGroup, leaving: RecordedAgent, signer: RecordedAgent, statements: Statements
) -> Successor | None:
    """Who follows an agent of a group by this handover, if this signer may say so; else None."""
    word = read_word(envelope, signer.signing_certificate)
    if word is None or (word.agent_id, word.recipient_id) != (leaving.agent_id, ""):
        return None
    if isinstance(word.successor, NewGroup):
        return None
    return word.successor if signer == leaving or _have_agreed(group, word, signer, statements) else None


@lru_cache(maxsize=32)  # one envelope has some hundred shares, and each key asks for it; it has up to 600 kB
def read_word(envelope: bytes, signing_certificate: bytes) -> Word | None:
    """Who follows whom by a handover, if this certificate signed it; else None."""
    try:
        handover = Handover.verify(envelope, signing_certificate)
    except (RecoveryError, FormatError):
        return None
    return Word(handover.agent_id, handover.successor, handover.recipient_id)


def _have_agreed(group: RecordedGroup, word: Word, recipient: RecordedAgent, statements: Statements) -> bool:
    """Whether m agents, the recipient among them, have named this successor of the lost agent or of the group."""
    purpose = {"agent_id": word.agent_id, "successor": word.successor, "recipient_id": recipient.agent_id}
    said = {agent.agent_id: statements.get((word.successor.agent_id, agent.agent_id), ()) for agent in group.agents}
    poll = Poll(Handover, purpose, excluded={word.agent_id}, envelopes=said)  # the lost agent has no vote
    return count_votes(group, poll, granted=[recipient]).has_quorum


def make_new_group(group: RecoveryGroup, prover_id: str = "", prover_layer: bytes = b"") -> NewGroup:
    """The new group of the options, in one order, whoever has written them."""
    agents = (
        Successor(agent.name, agent.encryption_certificate, agent.signing_certificate, agent.wrapping_certificate)
        for agent in sorted(group.agents, key=lambda agent: agent.name)
    )
    return NewGroup(group.name, group.threshold, tuple(agents), prover_id, prover_layer)
