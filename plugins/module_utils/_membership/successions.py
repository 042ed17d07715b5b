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
    statement_keys: set[Pair] = set()
    for earlier, later in _list_candidates(revisions):
        for before, after in _list_changes(earlier, later):
            has_same_shares = _is_same_secret(before, after)
            if has_same_shares:
                for _old, new in _list_replaced_agents(before, after):
                    statement_keys.update((new.agent_id, signer.agent_id) for signer in before.agents)
            # With a threshold of 1 all agents have the same share, so a resharing can leave the digests unchanged.
            if not has_same_shares or before.threshold == 1:
                new_ids = [agent.agent_id for agent in after.agents]
                statement_keys.update(list_group_pairs(before, identify_group(after), new_ids))
    return statement_keys


def list_group_pairs(old_group: RecordedGroup, group_id: str, new_agent_ids: Iterable[str]) -> set[Pair]:
    """The pairs whose statements say whether a new group, with these agents, follows a group."""
    signer_ids = list(new_agent_ids)
    signer_ids += [agent.agent_id for agent in old_group.agents]
    return {(group_id, signer_id) for signer_id in signer_ids}


def find_superseded(revisions: Sequence[Record], statements: Statements) -> frozenset[int]:
    """Numbers of the superseded revisions of one key."""
    superseded = set()
    for earlier, later in _list_candidates(revisions):
        if not _supersedes(later, earlier, statements):
            continue
        superseded.add(earlier.number)
        # A revision with only some of the changes is superseded too. Its own statements may not suffice, because an
        # agent who approved one change may have left through another.
        for middle in revisions:
            if _is_between(middle, earlier, later):
                superseded.add(middle.number)
    return frozenset(superseded)


def _supersedes(later: Record, earlier: Record, statements: Statements) -> bool:
    """Return whether the revisions differ in their recovery groups, and signed statements authorize every change."""
    changes = _list_changes(earlier, later)
    if not changes:
        return False
    return all(_has_followed(earlier, before, after, statements) for before, after in changes)


def _is_between(middle: Record, earlier: Record, later: Record) -> bool:
    """Whether a revision has each agent from the earlier or from the later of two others, and is neither of them."""
    if middle.sealed_key != later.sealed_key or middle.groups in (earlier.groups, later.groups):
        return False
    if not len(earlier.groups) == len(middle.groups) == len(later.groups):
        return False

    for first, group, last in zip(earlier.groups, middle.groups, later.groups):
        if (first.name, first.kek_id) != (group.name, group.kek_id):
            return False
        if not _is_same_secret(first, group) or not _is_same_secret(group, last):
            return False
        for old, agent, new in zip(first.agents, group.agents, last.agents):
            if agent not in (old, new):
                return False
    return True


def _list_candidates(revisions: Sequence[Record]) -> Iterator[tuple[Record, Record]]:
    for earlier in revisions:
        for later in revisions:
            if earlier.number < later.number and earlier.sealed_key == later.sealed_key:
                yield earlier, later


def _list_changes(earlier: Record, later: Record) -> list[_Change]:
    """Each group that another one has replaced; empty when more than that is different, or nothing."""
    if len(earlier.groups) != len(later.groups):
        return []
    changes = []
    for before, after in zip(earlier.groups, later.groups):
        if (before.name, before.kek_id) != (after.name, after.kek_id):
            return []
        if before.agents != after.agents or not _is_same_secret(before, after):
            changes.append((before, after))
    return changes


def _list_replaced_agents(before: RecordedGroup, after: RecordedGroup) -> list[tuple[RecordedAgent, RecordedAgent]]:
    """Return the old and the new agent for each share index at which two versions of a group differ."""
    return [(old, new) for old, new in zip(before.agents, after.agents) if old != new]


def _is_same_secret(before: RecordedGroup, after: RecordedGroup) -> bool:
    """Whether the agents have the same shares, whoever they are."""
    return (before.threshold, before.share_digests) == (after.threshold, after.share_digests)


def identify_group(group: RecordedGroup) -> str:
    """Its group ID."""
    return make_group_id(group.name, group.threshold, (agent.agent_id for agent in group.agents))


def _has_followed(revision: Record, before: RecordedGroup, after: RecordedGroup, statements: Statements) -> bool:
    if _is_same_secret(before, after):
        replaced = _list_replaced_agents(before, after)
        if all(_is_followed(before, old, new, statements) for old, new in replaced):
            return True

    group_ref = (revision.key_id, revision.number, before.name)
    for new_group in list_agreed(before, identify_group(after), statements):
        if not new_group.is_group(after):
            continue
        verified_digests = find_proven(new_group, statements).get(group_ref, ())
        if hash_values(after.share_digests) in verified_digests:
            return True
    return False


def _is_followed(group: RecordedGroup, old: RecordedAgent, new: RecordedAgent, statements: Statements) -> bool:
    for signer in group.agents:
        for envelope in statements.get((new.agent_id, signer.agent_id), ()):
            successor = find_successor(envelope, group, old, signer, statements)
            if successor is not None and successor.is_agent(new):
                return True
    return False


def list_agreed(group: RecordedGroup, group_id: str, statements: Statements) -> list[NewGroup]:
    """The new groups of this ID that m agents of a group have put into its place. They differ in their provers."""
    approved = []
    for signer in group.agents:
        for envelope in statements.get((group_id, signer.agent_id), ()):
            header = read_word(envelope, signer.signing_certificate)
            if header is None or not isinstance(header.successor, NewGroup) or header.recipient_id:
                continue
            new_group = header.successor
            # The signer has created the new shares, and so must not be the agent who verifies them.
            if new_group.name != group.name or new_group.prover_id == signer.agent_id:
                continue
            if _have_agreed(group, header, signer, statements):
                approved.append(new_group)
    return approved


def find_proven(new_group: NewGroup, statements: Statements) -> Mapping[Place, frozenset[str]]:
    """By place the shares of a new group that its prover has proven, each time the digest of all their digests."""
    envelopes = tuple(statements.get((new_group.agent_id, new_group.prover_id), ()))
    return _merge_proven(envelopes, new_group.agent_id, new_group.prover_id, new_group.prover.signing_certificate)


@lru_cache(maxsize=4)  # one envelope covers hundreds of keys, and every key needs all envelopes
def _merge_proven(
    envelopes: tuple[bytes, ...], group_id: str, prover_id: str, signing_certificate: bytes
) -> Mapping[Place, frozenset[str]]:
    verified: dict[Place, frozenset[str]] = {}
    for share in takeover_statement.list_verified_shares(envelopes, signing_certificate, prover_id, group_id):
        verified[share.place] = verified.get(share.place, frozenset()) | {share.share_digests}
    return verified


def is_concerned(group: RecordedGroup, departing_id: str, successor: Successor | NewGroup) -> bool:
    """Whether this agent leaves a group, or the group gets other agents or another threshold."""
    if isinstance(successor, NewGroup):
        return group.name == successor.name and not successor.is_group(group)
    return any(agent.agent_id == departing_id for agent in group.agents)


def find_successor(
    envelope: bytes, group: RecordedGroup, departing: RecordedAgent, signer: RecordedAgent, statements: Statements
) -> Successor | None:
    """Who follows an agent of a group by this handover, if this signer may say so; else None."""
    header = read_word(envelope, signer.signing_certificate)
    if header is None or header.agent_id != departing.agent_id or header.recipient_id:
        return None
    if isinstance(header.successor, NewGroup):
        return None
    if signer == departing or _have_agreed(group, header, signer, statements):
        return header.successor
    return None


@lru_cache(maxsize=32)  # an envelope has hundreds of shares and up to 600 kB, and is needed again for each key
def read_word(envelope: bytes, signing_certificate: bytes) -> Word | None:
    """Who follows whom by a handover, if this certificate signed it; else None."""
    try:
        handover = Handover.verify(envelope, signing_certificate)
    except (RecoveryError, FormatError):
        return None
    return Word(handover.agent_id, handover.successor, handover.recipient_id)


def _have_agreed(group: RecordedGroup, header: Word, recipient: RecordedAgent, statements: Statements) -> bool:
    """Whether m agents, the recipient among them, have named this successor of the lost agent or of the group."""
    purpose = {"agent_id": header.agent_id, "successor": header.successor, "recipient_id": recipient.agent_id}
    envelopes = {}
    for agent in group.agents:
        envelopes[agent.agent_id] = statements.get((header.successor.agent_id, agent.agent_id), ())
    poll = Poll(Handover, purpose, excluded={header.agent_id}, envelopes=envelopes)
    return count_votes(group, poll, granted=[recipient]).has_quorum


def make_new_group(group: RecoveryGroup, prover_id: str = "", prover_layer: bytes = b"") -> NewGroup:
    """The new group of the options, in one order, whoever has written them."""
    agents = []
    for agent in sorted(group.agents, key=lambda agent: agent.name):
        agents.append(
            Successor(agent.name, agent.encryption_certificate, agent.signing_certificate, agent.wrapping_certificate)
        )
    return NewGroup(group.name, group.threshold, tuple(agents), prover_id, prover_layer)
