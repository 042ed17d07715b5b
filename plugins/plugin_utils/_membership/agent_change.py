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

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import GroupRef
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import ValidRevisions, list_agents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers, new_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.handovers import HandoverIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.new_revisions import build_recorded_agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class _SuccessorTakeover:
    """The shares that one successor has accepted from a departing agent, and the handovers that contain them.

    Attributes:
        successor: The agent as listed in ``recovery_groups``.
    """

    def __init__(self, vault: Vault, successor: RecoveryAgent, share_digests: Mapping[GroupRef, str]) -> None:
        self.successor = successor
        self._vault = vault
        self._accepted_digests = share_digests
        self._handover_index = HandoverIndex(vault, paths.handover, successor.agent_id)
        self._statements: dict[successions.StatementKey, list[bytes]] = {}

    def add_signers(self, signer_ids: Collection[str]) -> None:
        """Read the handovers that these agents have signed for the successor."""
        self._handover_index.add_signers(signer_ids)
        needed = {(self.successor.agent_id, signer_id) for signer_id in signer_ids}
        unread = needed - self._statements.keys()
        if unread:
            self._statements.update(current_revisions.read_succession_statements(self._vault, unread))

    def find_share(self, group_ref: GroupRef, group: RecordedGroup, departing: RecordedAgent) -> HandedShare | None:
        """Return the successor's encrypted share, or None unless they accepted it and its handover is authorized."""
        accepted_digest = self._accepted_digests.get(group_ref)
        if not accepted_digest:
            return None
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
        """Return whether a handover is authorized, and names the successor with the inventory's certificates."""
        named = successions.find_successor(envelope, group, departing, signer, self._statements)
        if named is None:
            return False
        return named.matches_agent(build_recorded_agent(self.successor, named.wrapping_certificate))


def read_takeover(vault: Vault, successor: RecoveryAgent, departing_id: str) -> _SuccessorTakeover | None:
    """Return the shares that the successor has accepted from the departing agent, or None if there are none."""
    accepted = handovers.walk_accepted_shares(vault, departing_id, successor, paths.takeover)
    share_digests = {taken.group_ref: taken.share for taken in accepted}
    if not share_digests:
        return None
    return _SuccessorTakeover(vault, successor, share_digests)


def build_agent_change(
    name: str, takeovers: Mapping[str, Sequence[_SuccessorTakeover]], valid: ValidRevisions, in_use: ValidRevisions
) -> new_revisions.MembershipChange:
    """Return the change that replaces the departing agent ``name`` with their successors in these revisions.

    Args:
        takeovers: By the departing agent's ID, the shares that each successor has accepted.
    """

    def has_departing_agent(revision: Record) -> bool:
        return any(agent.agent_id in takeovers for agent in list_agents([revision]))

    def list_sources(revision: Record) -> list[Record]:
        """Return the revisions that a handover may refer to: an earlier one if another agent was replaced meanwhile."""
        if revision in in_use[revision.key_id]:
            return [revision, *valid[revision.key_id]]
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
    """Return the successor's copy of the departing agent's share, from any of these revisions that lists that share."""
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
    """Replace the departing agent in each group of a revision where a successor has accepted their share.

    Returns:
        The resulting groups, and the successors' encrypted shares by vault path.
    """
    objects: dict[str, bytes] = {}

    def choose_holder(group: RecordedGroup, agent: RecordedAgent) -> RecordedAgent:
        """Return the successor who has accepted the agent's share, and add it to ``objects``; or else the agent."""
        for takeover in takeovers.get(agent.agent_id, ()):
            share = _find_share(takeover, sources, group.name, agent)
            if share is not None:
                successor = takeover.successor
                objects[new_revisions.get_share_path(successor.agent_id, share)] = share.message
                wrapping_certificate = successor.wrapping_certificate if revision.wrapping else b""
                return build_recorded_agent(successor, wrapping_certificate, agent.share_digest, share.digest)
        return agent

    groups = []
    for group in revision.groups:
        agents = []
        for agent in group.agents:
            agents.append(choose_holder(group, agent))
        groups.append(replace(group, agents=tuple(agents)))
    return tuple(groups), objects
