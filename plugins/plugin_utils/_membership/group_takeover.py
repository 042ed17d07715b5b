# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the new shares that wait in the vault for an agent of a new recovery group.

Shares that the agent has already accepted are left out, so an interrupted run resumes where it stopped.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.share_takeover import AwaitedAgents
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers, missing_steps
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.handovers import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def find_awaited(
    vault: Vault, own_id: str, new_groups: Iterable[NewGroup], group_refs: set[Place], old_ids: set[str]
) -> AwaitedAgents:
    """Return the names of the other agents who have not yet accepted their shares from the latest resharing.

    The result has a warning if this agent verifies the new shares, and should therefore have waited for the others.
    """
    statement_keys: set[tuple[str, str]] = set()
    for new_group in new_groups:
        statement_keys.update((new_group.agent_id, agent_id) for agent_id in old_ids)
    latest = missing_steps.find_maker(missing_steps.read_signed_statements(vault, statement_keys))
    if latest is None:
        return {"awaited": [], "warnings": []}

    dealer_id, new_group = latest
    awaited = missing_steps.list_awaited(vault, new_group, dealer_id, group_refs)
    names = [agent.name for agent in awaited if agent.agent_id != own_id]
    warnings = []
    if names and own_id == new_group.prover_id:
        warnings.append(
            f"you are the prover of the group {new_group.name} and should go last: {', '.join(names)} must run the "
            "playbook take_over, too. Until then complete_handover changes nothing"
        )
    return {"awaited": names, "warnings": warnings}


def find_places(vault: Vault, name: str) -> tuple[set[Place], set[str]]:
    """Search all archive records for the recovery groups with this name.

    Returns:
        References to the groups in the revisions in use, and the IDs of all agents whom such a group has ever had.
    """
    group_refs: set[Place] = set()
    agent_ids: set[str] = set()
    for valid, in_use in current_revisions.walk_present(vault):
        for group_ref, _group in _list_groups(in_use, name):
            group_refs.add(group_ref)
        for _group_ref, group in _list_groups(valid, name):
            agent_ids.update(agent.agent_id for agent in group.agents)
    return group_refs, agent_ids


def _list_groups(revisions: Sound, name: str) -> Iterator[tuple[Place, RecordedGroup]]:
    """Yield each recovery group with this name in the revisions, with its key ID, revision number and name."""
    for group_ref, group in handovers.list_groups(revisions):
        if group.name == name:
            yield group_ref, group


class Inbox:
    """The statements and shares in the vault for one agent of a new recovery group.

    Attributes:
        path_of: Builds the vault paths of the agent's takeovers. The prover's are stored with the succession
            statements, because they decide whether the new group replaces the old one.
        taken_places: The recorded groups for which the agent had already accepted a new share.
        statements: The old agents' approvals of the new group in base64, by agent ID.
    """

    def __init__(self, vault: Vault, own_id: str, new_group: NewGroup, old_ids: set[str]) -> None:
        is_prover = own_id == new_group.prover_id
        self.own_id = own_id
        self.new = new_group
        self.path_of = paths.succession if is_prover else paths.takeover
        self._vault = vault
        self._old_ids = old_ids

        accepted = list(handovers.walk_taken(vault, new_group.agent_id, own_id, self.path_of))
        self._taken = {share.share for share in accepted}
        self.taken_places = {share.place for share in accepted}

        self._released = HandedOver(vault, paths.replacement, own_id)
        if is_prover:
            new_ids = {agent.agent_id for agent in new_group.agents}
            self._released.add_signers((old_ids | new_ids) - {own_id})

        statement_keys = {(new_group.agent_id, agent_id) for agent_id in old_ids}
        self.statements: dict[str, list[str]] = {}
        for (_group_id, agent_id), envelopes in current_revisions.read_statements(vault, statement_keys).items():
            self.statements[agent_id] = [canonical.encode(envelope) for envelope in envelopes]

    def walk_waiting(self, group_refs: set[Place]) -> Iterator[tuple[bytes, list[Place]]]:
        """Yield each handover with shares that the agent has yet to accept, and the groups that those shares are for.

        Args:
            group_refs: The recorded groups to consider.
        """
        for signer_id in sorted(self._old_ids):
            stored = handovers.walk_handovers(self._vault, paths.handover, self.own_id, signer_id)
            for _path, envelope, handover in stored:
                if handover.successor != self.new:
                    continue
                pending = []
                for share in handover.shares:
                    if share.digest not in self._taken and share.place in group_refs:
                        pending.append(share.place)
                if pending:
                    yield envelope, pending

    def read_released(self, group_refs: list[Place]) -> dict[str, list[str]]:
        """Return the statements that release shares of these groups to this agent, in base64, by signer ID."""
        return self._released.read_encoded(group_refs)
