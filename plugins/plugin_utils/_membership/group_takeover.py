# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What waits in the vault for an agent of a new group.

What it has taken over before is left out, so a run that was ended goes on where it was.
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
    vault: Vault, own_id: str, groups: Iterable[NewGroup], places: set[Place], old_ids: set[str]
) -> AwaitedAgents:
    """Names of the other agents of the newest group whose takeover is missing; and a warning for the prover, if any."""
    pairs = {(new.agent_id, agent_id) for new in groups for agent_id in old_ids}
    said = current_revisions.read_statements(vault, pairs)
    maker = missing_steps.find_maker(
        (agent_id, envelope) for (dummy, agent_id), each in said.items() for envelope in each
    )
    if maker is None:
        return {"awaited": [], "warnings": []}
    maker_id, new = maker
    others = missing_steps.list_awaited(vault, new, maker_id, places)
    names = [agent.name for agent in others if agent.agent_id != own_id]
    warnings = []
    if names and own_id == new.prover_id:
        warnings.append(
            f"you are the prover of the group {new.name} and should go last: {', '.join(names)} must run the "
            "playbook take_over, too. Until then complete_handover changes nothing"
        )
    return {"awaited": names, "warnings": warnings}


def find_places(vault: Vault, name: str) -> tuple[set[Place], set[str]]:
    """The places in use of all groups of this name, and the IDs of all agents that such a group has had."""
    places: set[Place] = set()
    agent_ids: set[str] = set()
    for sound, present in current_revisions.walk_present(vault):
        places |= {place for place, dummy in _list_groups(present, name)}
        agent_ids |= {agent.agent_id for dummy, group in _list_groups(sound, name) for agent in group.agents}
    return places, agent_ids


def _list_groups(revisions: Sound, name: str) -> Iterator[tuple[Place, RecordedGroup]]:
    return ((place, group) for place, group in handovers.list_groups(revisions) if group.name == name)


class Inbox:
    """What this agent gets as one of a new group.

    Attributes:
        path_of: where its takeovers are. Those of the prover say who follows whom.
    """

    def __init__(self, vault: Vault, own_id: str, new: NewGroup, old_ids: set[str]) -> None:
        self.own_id = own_id
        self.new = new
        self.path_of = paths.succession if own_id == new.prover_id else paths.takeover
        self._vault = vault
        self._old_ids = old_ids
        taken = list(handovers.walk_taken(vault, new.agent_id, own_id, self.path_of))
        self._taken = {share.share for share in taken}
        self.taken_places = {share.place for share in taken}
        self._released = HandedOver(vault, paths.replacement, own_id)
        if own_id == new.prover_id:
            self._released.add_signers((old_ids | {agent.agent_id for agent in new.agents}) - {own_id})
        said = current_revisions.read_statements(vault, {(new.agent_id, agent_id) for agent_id in old_ids})
        self.statements = {agent_id: list(map(canonical.encode, each)) for (dummy, agent_id), each in said.items()}

    def walk_waiting(self, places: set[Place]) -> Iterator[tuple[bytes, list[Place]]]:
        """Handovers that have something for this agent, and of what."""
        for signer in sorted(self._old_ids):
            for dummy, envelope, handover in handovers.walk_handovers(self._vault, paths.handover, self.own_id, signer):
                if handover.successor == self.new:
                    waiting = [share.place for share in handover.shares if share.digest not in self._taken]
                    if waiting := [place for place in waiting if place in places]:
                        yield envelope, waiting

    def read_released(self, places: list[Place]) -> dict[str, list[str]]:
        """By agent the statements that have shares of these places for the prover."""
        return {agent_id: list(map(canonical.encode, each)) for agent_id, each in self._released.read(places).items()}
