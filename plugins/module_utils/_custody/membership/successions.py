# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine who succeeds whom in a recovery group, and which revisions of an archive record this supersedes.

An agent's successor is named in that agent's own signed handover. For a lost agent, m agents of the group name the
successor: one of them, the recipient, reconstructs the lost share and signs the handover, and the others have released
their shares to the recipient for that purpose.

A whole group is succeeded by a new group, with another threshold or number of agents, when m of its agents have named
the new group, and the prover, one of the new agents, has verified the new shares.

A later revision supersedes an earlier one if it has the same sealed key and the same groups, except for agents and
groups that are replaced by their successors, or if only their numbers differ. Nothing else supersedes a revision, so a
forged copy cannot hide a genuine one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

from ..._base.errors import FormatError, RecoveryError
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._pki.statements import takeover_statement
from ..._pki.statements.handover_statement import Handover
from ..._pki.statements.quorum import Poll, count_votes
from ..._pki.statements.successors import NewGroup, Successor, compute_group_id
from ..sealing.sealed_keys import RecoveryGroup
from ..sealing.share_text import hash_values

#: Identifies a series of statements: the ID of a successor or new group, and the ID of the agent who signed them.
StatementKey = tuple[str, str]
#: The envelopes of handovers without shares, which name a successor, and of the takeovers of a new group's prover.
Statements = Mapping[StatementKey, Sequence[bytes]]
#: A reference to one recovery group in one revision: the key ID, the revision number and the group name.
GroupRef = tuple[str, int, str]
#: A group, and the group that replaces it in a later revision.
_GroupChange = tuple[RecordedGroup, RecordedGroup]


@dataclass(frozen=True)
class HandoverHeader:
    """A handover statement without its shares.

    Attributes:
        agent_id: The ID of the agent who is replaced, or the group ID of a new group.
        recipient_id: The agent to whom the shares are only released; empty if they are handed to a successor.
    """

    agent_id: str
    successor: Successor | NewGroup
    recipient_id: str


def list_statement_keys(revisions: Sequence[Record]) -> set[StatementKey]:
    """List the signed statements needed to tell which revisions of an archive record a change of agents superseded.

    Each is identified by the ID of the incoming recovery agent or new recovery group, and the signer's ID.
    """
    statement_keys: set[StatementKey] = set()
    for earlier, later in _iter_revision_pairs(revisions):
        for before, after in _list_changed_groups(earlier, later):
            has_same_shares = _have_same_shares(before, after)
            if has_same_shares:
                for _old, new in _list_replaced_agents(before, after):
                    statement_keys.update((new.agent_id, signer.agent_id) for signer in before.agents)
            # With a threshold of 1 all agents have the same share, so a resharing can leave the digests unchanged.
            if not has_same_shares or before.threshold == 1:
                new_ids = [agent.agent_id for agent in after.agents]
                statement_keys.update(list_resharing_statement_keys(before, get_group_id(after), new_ids))
    return statement_keys


def list_resharing_statement_keys(
    old_group: RecordedGroup, group_id: str, new_agent_ids: Iterable[str]
) -> set[StatementKey]:
    """List the signed statements needed to tell whether the new recovery group ``group_id`` has replaced the old one.

    The result has a (group ID, signer ID) pair for every old and every new agent.
    """
    signer_ids = list(new_agent_ids)
    signer_ids += [agent.agent_id for agent in old_group.agents]
    return {(group_id, signer_id) for signer_id in signer_ids}


def find_superseded(revisions: Sequence[Record], statements: Statements) -> frozenset[int]:
    """Return the numbers of a key's archive record revisions that a signed change or an equal one replaced."""
    superseded = _find_repeated(revisions)
    for earlier, later in _iter_revision_pairs(revisions):
        if not _supersedes(later, earlier, statements):
            continue
        superseded.add(earlier.number)
        # A revision with only some of the changes is superseded too. Its own statements may not suffice, because an
        # agent who approved one change may have left through another.
        for middle in revisions:
            if _is_intermediate_revision(middle, earlier, later):
                superseded.add(middle.number)
    return frozenset(superseded)


def exclude_repeated(revisions: Sequence[Record]) -> list[Record]:
    """Return the revisions that no later one repeats. A share that was handed over for another must not be used.

    A merge repeats a revision if the statements that it adds mean something else by that number.
    """
    repeated = _find_repeated(revisions)
    return [revision for revision in revisions if revision.number not in repeated]


def _find_repeated(revisions: Sequence[Record]) -> set[int]:
    pairs = _iter_revision_pairs(revisions)
    return {earlier.number for earlier, later in pairs if replace(later, number=earlier.number) == earlier}


def _supersedes(later: Record, earlier: Record, statements: Statements) -> bool:
    """Return whether a later revision of an archive record replaces an earlier one through a change of agents.

    Their recovery groups must differ, and the agents' signed statements must authorize every difference.
    """
    changes = _list_changed_groups(earlier, later)
    if not changes:
        return False
    return all(_is_group_change_authorized(earlier, before, after, statements) for before, after in changes)


def _is_intermediate_revision(middle: Record, earlier: Record, later: Record) -> bool:
    """Return whether ``middle`` has some, but not all, replacements of recovery agents from ``earlier`` to ``later``.

    All three are revisions of one key's archive record.
    """
    if middle.sealed_key != later.sealed_key or middle.groups in (earlier.groups, later.groups):
        return False
    if not len(earlier.groups) == len(middle.groups) == len(later.groups):
        return False

    for first, group, last in zip(earlier.groups, middle.groups, later.groups):
        if (first.name, first.kek_id) != (group.name, group.kek_id):
            return False
        if not _have_same_shares(first, group) or not _have_same_shares(group, last):
            return False
        for old, agent, new in zip(first.agents, group.agents, last.agents):
            if agent not in (old, new):
                return False
    return True


def _iter_revision_pairs(revisions: Sequence[Record]) -> Iterator[tuple[Record, Record]]:
    """Yield each pair of an earlier and a later revision of an archive record that refer to the same encrypted key."""
    for earlier in revisions:
        for later in revisions:
            if earlier.number < later.number and earlier.sealed_key == later.sealed_key:
                yield earlier, later


def _list_changed_groups(earlier: Record, later: Record) -> list[_GroupChange]:
    """Return the old and new version of each recovery group that differs between two revisions of an archive record.

    A group counts if its agents or secret shares differ. The list is empty if the revisions are not comparable: they
    have different numbers of groups, or a group's name or key-encryption key has changed.
    """
    if len(earlier.groups) != len(later.groups):
        return []
    changes = []
    for before, after in zip(earlier.groups, later.groups):
        if (before.name, before.kek_id) != (after.name, after.kek_id):
            return []
        if before.agents != after.agents or not _have_same_shares(before, after):
            changes.append((before, after))
    return changes


def _list_replaced_agents(before: RecordedGroup, after: RecordedGroup) -> list[tuple[RecordedAgent, RecordedAgent]]:
    """Return the old and the new agent for each position at which two versions of a recovery group differ."""
    return [(old, new) for old, new in zip(before.agents, after.agents) if old != new]


def _have_same_shares(before: RecordedGroup, after: RecordedGroup) -> bool:
    """Return whether two recovery groups have the same threshold and secret shares, regardless of who holds them."""
    return (before.threshold, before.share_digests) == (after.threshold, after.share_digests)


def get_group_id(group: RecordedGroup) -> str:
    """Return a recovery group's ID, which is a digest of its name, threshold and agent IDs."""
    return compute_group_id(group.name, group.threshold, (agent.agent_id for agent in group.agents))


def _is_group_change_authorized(
    revision: Record, before: RecordedGroup, after: RecordedGroup, statements: Statements
) -> bool:
    """Return whether the agents' signed statements authorize changing an archive record's recovery group.

    Either each replaced agent has an authorized successor, or a quorum approved a new group whose shares were verified.
    """
    if _have_same_shares(before, after):
        replaced = _list_replaced_agents(before, after)
        if all(_is_authorized_successor(before, old, new, statements) for old, new in replaced):
            return True

    group_ref = (revision.key_id, revision.number, before.name)
    for new_group in list_approved_groups(before, get_group_id(after), statements):
        if not new_group.matches_group(after):
            continue
        verified_digests = find_verified_share_sets(new_group, statements).get(group_ref, ())
        if hash_values(after.share_digests) in verified_digests:
            return True
    return False


def _is_authorized_successor(
    group: RecordedGroup, old: RecordedAgent, new: RecordedAgent, statements: Statements
) -> bool:
    """Return whether the old recovery agent, or a quorum of the group, has signed that the new agent replaces them."""
    for signer in group.agents:
        for envelope in statements.get((new.agent_id, signer.agent_id), ()):
            successor = find_successor(envelope, group, old, signer, statements)
            if successor is not None and successor.matches_agent(new):
                return True
    return False


def list_approved_groups(group: RecordedGroup, group_id: str, statements: Statements) -> list[NewGroup]:
    """Return the new recovery groups with this ID that a quorum of the old ``group`` has approved as its replacement.

    There can be several, because the group ID does not cover which agent verifies the new secret shares.
    """
    approved = []
    for signer in group.agents:
        for envelope in statements.get((group_id, signer.agent_id), ()):
            header = verify_handover_header(envelope, signer.signing_certificate)
            if header is None or not isinstance(header.successor, NewGroup) or header.recipient_id:
                continue
            new_group = header.successor
            # The signer has created the new shares, and so must not be the agent who verifies them.
            if new_group.name != group.name or new_group.prover_id == signer.agent_id:
                continue
            if _has_quorum_approval(group, header, signer, statements):
                approved.append(new_group)
    return approved


def find_verified_share_sets(new_group: NewGroup, statements: Statements) -> Mapping[GroupRef, frozenset[str]]:
    """Return the sets of new secret shares that a new recovery group's verifying agent has signed as correct.

    Returns:
        By key ID, archive record revision and group name, one digest for each set: the digest of all its share digests.
    """
    envelopes = tuple(statements.get((new_group.agent_id, new_group.prover_id), ()))
    return _collect_verified_share_sets(
        envelopes, new_group.agent_id, new_group.prover_id, new_group.prover.signing_certificate
    )


@lru_cache(maxsize=4)  # one envelope covers hundreds of keys, and every key needs all envelopes
def _collect_verified_share_sets(
    envelopes: tuple[bytes, ...], group_id: str, prover_id: str, signing_certificate: bytes
) -> Mapping[GroupRef, frozenset[str]]:
    """Return the digests of the sets of new secret shares that the verifying agent ``prover_id`` signed as correct.

    Only validly signed ``envelopes`` count. The result is indexed by key ID, archive record revision and group name.
    """
    verified: dict[GroupRef, frozenset[str]] = {}
    for share in takeover_statement.iter_verified_shares(envelopes, signing_certificate, prover_id, group_id):
        verified[share.group_ref] = verified.get(share.group_ref, frozenset()) | {share.share_digests}
    return verified


def is_affected(group: RecordedGroup, departing_id: str, successor: Successor | NewGroup) -> bool:
    """Return whether a change of agents affects this recovery group.

    For a single successor, the group must have the departing agent. For a whole new group, it must have the same name
    and not yet match it.
    """
    if isinstance(successor, NewGroup):
        return group.name == successor.name and not successor.matches_group(group)
    return any(agent.agent_id == departing_id for agent in group.agents)


def find_successor(
    envelope: bytes, group: RecordedGroup, departing: RecordedAgent, signer: RecordedAgent, statements: Statements
) -> Successor | None:
    """Return the recovery agent whom a signed statement names to replace ``departing``, or None if it is unauthorized.

    The signer must be the departing agent, or have the approval of a quorum of the recovery group.
    """
    header = verify_handover_header(envelope, signer.signing_certificate)
    if header is None or header.agent_id != departing.agent_id or header.recipient_id:
        return None
    if isinstance(header.successor, NewGroup):
        return None
    if signer == departing or _has_quorum_approval(group, header, signer, statements):
        return header.successor
    return None


@lru_cache(maxsize=32)  # an envelope has hundreds of shares and up to 600 kB, and is needed again for each key
def verify_handover_header(envelope: bytes, signing_certificate: bytes) -> HandoverHeader | None:
    """Verify a signed message that transfers secret shares between recovery agents, and return its header.

    The header says who is replaced, by whom, and which agent, if any, gets the shares only to compute or verify others.
    Return None if the message is malformed or has another signer.
    """
    try:
        handover = Handover.verify(envelope, signing_certificate)
    except (RecoveryError, FormatError):
        return None
    return HandoverHeader(handover.agent_id, handover.successor, handover.recipient_id)


def _has_quorum_approval(
    group: RecordedGroup, header: HandoverHeader, recipient: RecordedAgent, statements: Statements
) -> bool:
    """Return whether a quorum of a recovery group has approved the successor or new group that ``header`` names.

    An agent approves by lending their secret shares to ``recipient``, who combines them. The recipient has signed
    ``header``, and counts as one vote. A lost agent who is being replaced has no vote.
    """
    purpose = {"agent_id": header.agent_id, "successor": header.successor, "recipient_id": recipient.agent_id}
    envelopes = {}
    for agent in group.agents:
        envelopes[agent.agent_id] = statements.get((header.successor.agent_id, agent.agent_id), ())
    poll = Poll(Handover, purpose, excluded={header.agent_id}, envelopes=envelopes)
    return count_votes(group, poll, granted=[recipient]).has_quorum


def build_new_group(group: RecoveryGroup, prover_id: str = "", prover_layer: bytes = b"") -> NewGroup:
    """Convert a recovery group from the options into the form in which agents approve it as an old group's replacement.

    The agents are sorted by name, so that their order in the options does not matter.

    Args:
        prover_id: The ID of the new agent who verifies the new secret shares.
        prover_layer: That agent's ML-KEM certificate as DER; empty if there is none.
    """
    agents = []
    for agent in sorted(group.agents, key=lambda agent: agent.name):
        agents.append(
            Successor(agent.name, agent.encryption_certificate, agent.signing_certificate, agent.wrapping_certificate)
        )
    return NewGroup(group.name, group.threshold, tuple(agents), prover_id, prover_layer)
