# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the new shares that wait in the vault for an agent of a new recovery group.

Shares that the agent has already accepted are left out, so an interrupted run resumes where it stopped.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.record import RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._custody.membership.successions import GroupRef
from ....module_utils._pki.statements.successors import NewGroup
from ..._state.ledger import current_revisions
from ..._state.ledger.records import ValidRevisions
from ..._state.vault.contract import Vault
from . import handovers, missing_steps
from .handovers import HandoverIndex


def find_pending_agents(
    vault: Vault, own_id: str, new_groups: Iterable[NewGroup], group_refs: set[GroupRef], old_ids: set[str]
) -> list[str]:
    """Return the names of the other agents of a new recovery group who have yet to accept their latest secret shares.

    One new agent verifies all the new shares, and must act last. A message is reported if that is this agent, and
    others are still pending.

    Args:
        own_id: This agent's ID.
        group_refs: The groups being replaced, as (key ID, archive record revision, group name).
        old_ids: The IDs of the old group's agents, one of whom created the shares.
    """
    statement_keys: set[tuple[str, str]] = set()
    for new_group in new_groups:
        statement_keys.update((new_group.agent_id, agent_id) for agent_id in old_ids)
    latest = missing_steps.find_latest_resharing(missing_steps.read_signed_statements(vault, statement_keys))
    if latest is None:
        return []

    dealer_id, new_group = latest
    awaited = missing_steps.list_pending_agents(vault, new_group, dealer_id, group_refs)
    names = [agent.name for agent in awaited if agent.agent_id != own_id]
    if names and own_id == new_group.prover_id:
        cause = (
            f"you are the prover of the group {new_group.name} and should go last: {', '.join(names)} must take "
            "over their shares, too. Until then the change cannot be completed"
        )
        messages.report(Message("prover-goes-last", cause))
    return names


def find_recorded_groups(vault: Vault, name: str) -> tuple[set[GroupRef], set[str]]:
    """Search all archive records for the recovery groups with this name.

    Returns:
        The (key ID, revision number, group name) of each such group in a current record, and the IDs of all agents whom
        such a group has ever had.
    """
    group_refs: set[GroupRef] = set()
    agent_ids: set[str] = set()
    for valid, in_use in current_revisions.iterate_valid_and_current(vault):
        for group_ref, _group in _iter_named_groups(in_use, name):
            group_refs.add(group_ref)
        for _group_ref, group in _iter_named_groups(valid, name):
            agent_ids.update(agent.agent_id for agent in group.agents)
    return group_refs, agent_ids


def _iter_named_groups(revisions: ValidRevisions, name: str) -> Iterator[tuple[GroupRef, RecordedGroup]]:
    """Yield ((key ID, revision number, name), group) for each recovery group of this name in these archive records."""
    for group_ref, group in handovers.list_groups(revisions):
        if group.name == name:
            yield group_ref, group


class IncomingShares:
    """The statements and shares in the vault for one agent of a new recovery group.

    Attributes:
        takeover_path: Builds the vault paths of the agent's takeovers. The prover's are stored with the succession
            statements, because they decide whether the new group replaces the old one.
        accepted_groups: The recorded groups for which the agent had already accepted a new share.
        statements: The old agents' approvals of the new group in base64, by agent ID.
    """

    def __init__(self, vault: Vault, own_id: str, new_group: NewGroup, old_ids: set[str]) -> None:
        """Read which secret shares the agent ``own_id`` has accepted in a new recovery group, and who approved it.

        ``old_ids`` are the IDs of the agents of the recovery group that is replaced.
        """
        is_prover = own_id == new_group.prover_id
        self.own_id = own_id
        self.new_group = new_group
        self.takeover_path = paths.succession if is_prover else paths.takeover
        self._vault = vault
        self._old_ids = old_ids

        accepted = list(
            handovers.walk_unverified_accepted_shares(vault, new_group.agent_id, own_id, self.takeover_path)
        )
        self._accepted_digests = {share.share for share in accepted}
        self.accepted_groups = {share.group_ref for share in accepted}

        self._released = HandoverIndex(vault, paths.replacement, own_id)
        if is_prover:
            new_ids = {agent.agent_id for agent in new_group.agents}
            self._released.add_signers((old_ids | new_ids) - {own_id})

        statement_keys = {(new_group.agent_id, agent_id) for agent_id in old_ids}
        self.statements: dict[str, list[str]] = {}
        for (_group_id, agent_id), envelopes in current_revisions.read_succession_statements(
            vault, statement_keys
        ).items():
            self.statements[agent_id] = [canonical.encode_base64(envelope) for envelope in envelopes]

    def iter_pending_handovers(self, group_refs: set[GroupRef]) -> Iterator[tuple[bytes, list[GroupRef]]]:
        """Yield each signed message with secret shares that this recovery agent has yet to accept, and their groups.

        Args:
            group_refs: The recovery groups to consider, as (key ID, archive record revision, group name).
        """
        for signer_id in sorted(self._old_ids):
            stored = handovers.walk_handovers(self._vault, paths.handover, self.own_id, signer_id)
            for _path, envelope, handover in stored:
                if handover.successor != self.new_group:
                    continue
                pending = []
                for share in handover.shares:
                    if share.digest not in self._accepted_digests and share.group_ref in group_refs:
                        pending.append(share.group_ref)
                if pending:
                    yield envelope, pending

    def read_released(self, group_refs: list[GroupRef]) -> dict[str, list[str]]:
        """Return the signed messages with which other recovery agents sent this one copies of their secret shares.

        This agent needs the copies to verify a new set of shares. Only the messages for ``group_refs`` (key ID, archive
        record revision, group name) are returned, in base64 and by signer ID.
        """
        return self._released.read_encoded(group_refs)
