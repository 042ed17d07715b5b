# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace one recovery agent with their successor in new revisions of the archive records.

A share is transferred only if two parties have signed for it: the successor, as listed in ``recovery_groups``, and the
departing agent, as listed in the record. For a lost agent, a quorum of the group signs instead (successions.py). Any
other share stays with the departing agent.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._custody.membership import successions
from ....module_utils._custody.membership.successions import GroupRef
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent
from ....module_utils._pki.statements.handover_statement import HandedShare
from ..._state.ledger import current_revisions
from ..._state.ledger.records import ValidRevisions, list_agents
from ..._state.vault.contract import Vault
from . import handovers, new_revisions
from .handovers import HandoverIndex
from .new_revisions import build_recorded_agent


class _SuccessorTakeover:
    """The shares that one successor has accepted from a departing agent, and the handovers that contain them.

    Attributes:
        successor: The agent as listed in ``recovery_groups``.
    """

    def __init__(self, vault: Vault, successor: RecoveryAgent, share_digests: Mapping[GroupRef, Sequence[str]]) -> None:
        """Track the secret shares that a successor has accepted from a departing recovery agent.

        ``share_digests`` has the encrypted shares' digests in the order of their acceptance, by key ID, archive record
        revision and group name.
        """
        self.successor = successor
        self._vault = vault
        self._accepted_digests = share_digests
        self._handover_index = HandoverIndex(vault, paths.handover, successor.agent_id)
        self._statements: dict[successions.StatementKey, list[bytes]] = {}

    def add_signers(self, signer_ids: Collection[str]) -> None:
        """Load these recovery agents' signed statements about replacing a departing agent with this successor.

        They name the successor, or send the successor secret shares.
        """
        self._handover_index.add_signers(signer_ids)
        needed = {(self.successor.agent_id, signer_id) for signer_id in signer_ids}
        unread = needed - self._statements.keys()
        if unread:
            self._statements.update(current_revisions.read_succession_statements(self._vault, unread))

    def find_share(self, group_ref: GroupRef, group: RecordedGroup, departing: RecordedAgent) -> HandedShare | None:
        """Return the departing recovery agent's secret share in this group, as encrypted to their successor.

        Return None unless the successor has accepted it, and the departing agent or a quorum has signed its transfer.
        The latest such share is chosen. A later acceptance may be of a transfer that a restored vault lacks.
        """
        for accepted_digest in reversed(self._accepted_digests.get(group_ref, ())):
            for signer_id, envelope, share in self._handover_index.find(group_ref):
                if share.digest != accepted_digest:
                    continue
                for agent in group.agents:
                    if agent.agent_id == signer_id and self._is_authorized(envelope, group, departing, agent):
                        return share
        return None

    def _is_authorized(
        self, envelope: bytes, group: RecordedGroup, departing: RecordedAgent, signer: RecordedAgent
    ) -> bool:
        """Return whether a signed transfer of secret shares has the consent of the departing agent or of a quorum.

        It must also name the successor with the certificates that the inventory has.
        """
        named = successions.find_successor(envelope, group, departing, signer, self._statements)
        if named is None:
            return False
        return named.matches_agent(build_recorded_agent(self.successor, named.wrapping_certificate))


def read_takeover(vault: Vault, successor: RecoveryAgent, departing_id: str) -> _SuccessorTakeover | None:
    """Return the secret shares that a successor has accepted from a departing recovery agent, or None if none."""
    share_digests: dict[GroupRef, list[str]] = {}
    for taken in handovers.walk_accepted_shares(vault, departing_id, successor, paths.takeover):
        share_digests.setdefault(taken.group_ref, []).append(taken.share)
    if not share_digests:
        return None
    return _SuccessorTakeover(vault, successor, share_digests)


def build_agent_change(
    name: str, takeovers: Mapping[str, Sequence[_SuccessorTakeover]], valid: ValidRevisions, in_use: ValidRevisions
) -> new_revisions.MembershipChange:
    """Return the change to archive records that replaces the recovery agent ``name`` with their successors.

    Args:
        takeovers: By the departing agent's ID, the secret shares that each successor has accepted.
        valid: The valid revisions of each key's archive record.
        in_use: Those of them that no later revision supersedes.
    """

    def has_departing_agent(revision: Record) -> bool:
        """Return whether this revision of an archive record lists the recovery agent who is being replaced."""
        return any(agent.agent_id in takeovers for agent in list_agents([revision]))

    def list_sources(revision: Record) -> list[Record]:
        """Return the revisions of a key's archive record for which the departing agent may have sent their share.

        For a current revision these are all valid ones, because another agent may have been replaced meanwhile.
        """
        if revision in in_use[revision.key_id]:
            return [revision, *successions.exclude_repeated(valid[revision.key_id])]
        return [revision]

    return new_revisions.MembershipChange(
        affects=has_departing_agent,
        replace_groups=lambda revision: _replace_agent(revision, takeovers, list_sources(revision)),
        key_detail=f"successor of {name}",
        detail=f"{name} is no longer an agent of these keys",
    )


def _find_share(
    takeover: _SuccessorTakeover, sources: Iterable[Record], group_name: str, departing: RecordedAgent
) -> HandedShare | None:
    """Return a departing recovery agent's secret share as encrypted to their successor, or None if not transferred.

    ``takeover`` has the shares that the successor has accepted. The share may have been transferred for any of the
    archive record revisions in ``sources`` that lists it in the group ``group_name``.
    """
    for revision in sources:
        for group in revision.groups:
            if group.name == group_name and departing in group.agents:
                share = takeover.find_share((revision.key_id, revision.number, group_name), group, departing)
                if share:
                    return share
    return None


def _replace_agent(
    revision: Record, takeovers: Mapping[str, Sequence[_SuccessorTakeover]], sources: Sequence[Record]
) -> tuple[tuple[RecordedGroup, ...], dict[str, bytes]]:
    """Replace the departing agent in each recovery group of an archive record where a successor accepted their share.

    Args:
        takeovers: By the departing agent's ID, the secret shares that each successor has accepted.
        sources: The revisions of the record for which the shares may have been transferred.

    Returns:
        The resulting groups, and the successors' encrypted shares by vault path.
    """
    objects: dict[str, bytes] = {}

    def choose_holder(group: RecordedGroup, agent: RecordedAgent, holder_ids: Collection[str]) -> RecordedAgent:
        """Return the successor who has accepted this recovery agent's secret share, or else the agent unchanged.

        The successor's encrypted share is added to the objects that will be stored in the vault. Nobody in
        ``holder_ids`` is chosen, because a record that lists an agent twice is invalid.
        """
        for takeover in takeovers.get(agent.agent_id, ()):
            if takeover.successor.agent_id in holder_ids:
                continue
            share = _find_share(takeover, sources, group.name, agent)
            if share is not None:
                successor = takeover.successor
                objects[new_revisions.get_share_path(successor.agent_id, share)] = share.message
                wrapping_certificate = successor.wrapping_certificate if revision.wrapping else b""
                return build_recorded_agent(successor, wrapping_certificate, agent.share_digest, share.digest)
        return agent

    groups = []
    for group in revision.groups:
        agents: list[RecordedAgent] = []
        for agent in group.agents:
            holder_ids = {holder.agent_id for holder in (*group.agents, *agents)}
            agents.append(choose_holder(group, agent, holder_ids))
        groups.append(replace(group, agents=tuple(agents)))
    return tuple(groups), objects
