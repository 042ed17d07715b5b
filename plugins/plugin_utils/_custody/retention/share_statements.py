# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the handover and release statements that contain encrypted shares, by default without a post-quantum layer.

Such a statement is needed until the change of agents is complete for each of its shares. The succession itself is
recorded in statements without shares, which are kept (handovers.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Set
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent
from ....module_utils._pki.statements.handover_statement import Handover
from ....module_utils._pki.statements.successors import NewGroup
from ..._state.ledger import retired_revisions
from ..._state.vault import paging
from ..._state.vault.contract import Vault

#: A reference to the agent whom a handover replaces in one recorded group: the key ID, the revision number, the group
#: name, and the ID of the departing or lost agent. The ID is empty if the whole group is replaced.
MemberRef = tuple[str, int, str, str]

_PREFIXES = (paths.HANDOVERS, paths.REPLACEMENTS)
_WHOLE_GROUP = ""


@dataclass(frozen=True)
class HandoverSummary:
    """A summary of one statement that contains encrypted shares.

    Attributes:
        members: The recorded agents or groups that the shares are to replace.
        unlayered_digests: The digests of its shares without a post-quantum layer, if the receiving agent keeps them.
    """

    members: frozenset[MemberRef]
    unlayered_digests: frozenset[str]


def read(vault: Vault, with_layer: bool) -> dict[str, HandoverSummary]:
    """Read the signed messages that passed secret shares to new recovery agents, and summarize each by vault path.

    A summary names the agents being replaced, and has the digests of the shares without post-quantum encryption. Shares
    of old copies of a key that are marked as no longer needed are left out.

    Args:
        with_layer: Whether to include messages in which all shares have post-quantum encryption.
    """
    statements = _read_all(vault, with_layer)
    revisions: set[tuple[str, int]] = set()
    for statement in statements.values():
        revisions |= _list_revisions(statement)
    retired = retired_revisions.find_marked(vault, revisions)

    remaining = {}
    for path, statement in statements.items():
        members = frozenset(member for member in statement.members if member[:2] not in retired)
        if members:
            remaining[path] = HandoverSummary(members, statement.unlayered_digests)
    return remaining


def list_obsolete(vault: Vault, retiring: Iterable[Record]) -> list[str]:
    """Return the vault paths of the messages between recovery agents that can be destroyed along with old shares.

    ``retiring`` has the archive records whose secret shares are being destroyed. A message is returned if it contains
    such a share, and its other shares are all marked as no longer needed.
    """
    retiring_revisions = {(revision.key_id, revision.number) for revision in retiring}
    other_revisions_by_path = {}
    all_other_revisions: set[tuple[str, int]] = set()
    for path, statement in _read_all(vault, with_layer=True).items():
        revisions = _list_revisions(statement)
        if revisions & retiring_revisions:
            other_revisions_by_path[path] = revisions - retiring_revisions
            all_other_revisions |= other_revisions_by_path[path]

    retired = retired_revisions.find_marked(vault, all_other_revisions)
    return [path for path, others in other_revisions_by_path.items() if others <= retired]


def _list_revisions(statement: HandoverSummary) -> set[tuple[str, int]]:
    """Return the key ID and archive record revision number of each key share in a transfer between agents."""
    return {(key_id, number) for key_id, number, _group_name, _agent_id in statement.members}


def _read_all(vault: Vault, with_layer: bool) -> dict[str, HandoverSummary]:
    """Read all signed messages that passed secret shares to new recovery agents, and summarize each by vault path.

    A summary names the agents being replaced, and has the digests of the shares without post-quantum encryption. Shares
    that are no longer needed are included.

    Args:
        with_layer: Whether to include messages in which all shares have post-quantum encryption.
    """
    statements: dict[str, HandoverSummary] = {}
    for prefix in _PREFIXES:
        for path, envelope in paging.walk_objects(vault, prefix):
            with contextlib.suppress(FormatError):  # a malformed statement hands nothing over
                handover = Handover.read_unverified(envelope)
                has_unlayered_share = any(not share.message_digest for share in handover.shares)
                if has_unlayered_share or (with_layer and handover.shares):
                    statements[path] = _summarize(handover)
    return statements


def _summarize(handover: Handover) -> HandoverSummary:
    """Summarize a signed transfer of key shares: which agents or recovery groups are being replaced.

    The summary also has the digests of the shares that the receiver keeps and that lack post-quantum encryption.
    """
    replaced_id = _WHOLE_GROUP if isinstance(handover.successor, NewGroup) else handover.agent_id
    members = set()
    copies = set()
    for share in handover.shares:
        members.add((share.key_id, share.record, share.group, replaced_id))
        if not share.message_digest and not handover.recipient_id:
            copies.add(share.digest)
    return HandoverSummary(frozenset(members), frozenset(copies))


def iter_replaced_members(revision: Record, replaced_paths: Set[str]) -> Iterator[MemberRef]:
    """Yield the key ID, record version, group name and agent ID of each replaced secret share in an archive record.

    If all shares of a recovery group were replaced, a tuple with an empty agent ID is yielded for the group too.

    Args:
        replaced_paths: The vault paths of the shares that new recovery agents' shares have replaced.
    """
    for group in revision.groups:
        replaced = [agent for agent in group.agents if paths.share(agent.agent_id, agent.share) in replaced_paths]
        for agent in replaced:
            yield revision.key_id, revision.number, group.name, agent.agent_id
        if len(replaced) == len(group.agents):
            yield revision.key_id, revision.number, group.name, _WHOLE_GROUP


def iter_referenced_agents(revision: Record, members: Set[MemberRef]) -> Iterator[RecordedAgent]:
    """Yield the recovery agents in an archive record whom ``members`` lists, individually or as a whole group.

    Each member is a tuple of key ID, revision number, group name and agent ID; an empty agent ID means the whole group.
    """
    for group in revision.groups:
        has_whole_group = (revision.key_id, revision.number, group.name, _WHOLE_GROUP) in members
        for agent in group.agents:
            if has_whole_group or (revision.key_id, revision.number, group.name, agent.agent_id) in members:
                yield agent
