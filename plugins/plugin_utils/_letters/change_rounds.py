# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How far a change of agents has got, by the verified statements in the vault, and whose turn it is.

Nothing else keeps this state. A round's letters are due only when the round before it is complete, so replies may be
lost, repeated or late. handover_completion verifies everything again.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place, make_new_group
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import Step
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.change_plan import AgentChange
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.excerpts import Wanted, want
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import thinned_series
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


@dataclass
class _Sent:
    """What some agents have sent to one: the paths of the statements, and by place the digests of the shares."""

    statements: dict[str, set[Place]] = field(default_factory=dict)
    shares: dict[Place, set[str]] = field(default_factory=dict)

    def select(self, places: Set[Place]) -> dict[str, set[Place]]:
        """The statements with a share of one of these places."""
        return {path: own for path, own in self.statements.items() if own & places}


class Rounds:
    """The rounds of one change."""

    def __init__(self, vault: Vault, change: AgentChange, valid: Sound, wanted: Wanted) -> None:
        self._vault = vault
        self._change = change
        self._valid = valid
        self._wanted = wanted
        self._places = change.difference.places
        desired = change.difference.desired
        receiver = change.receiver
        recipient_id = change.helpers[0].agent_id if change.helpers else ""
        self._new: Successor | NewGroup
        if change.leaving:
            self._old_id = change.leaving.agent_id
            certificates = receiver.encryption_certificate, receiver.signing_certificate, receiver.wrapping_certificate
            self._new = Successor(receiver.name, *certificates)
            name = "repair" if change.helpers else "hand_over"
            self._step = Step(name, self._old_id, desired.enrolments_of(receiver), recipient_id)
        else:
            group = desired.group
            text = desired.enrolments_of(receiver)[0].post_quantum_certificate
            layer = post_quantum_layer.read_certificate(text, "post_quantum_certificate", None) if text else b""
            self._new = make_new_group(group, receiver.agent_id, layer)
            self._old_id = self._new.agent_id
            agents = desired.enrolments_of(*group.agents)
            self._step = Step("reshare", self._old_id, agents, recipient_id, group.name, group.threshold, receiver.name)

    def ask_next(self) -> bool:
        """Add the letters of the round that is due; returns False if only the completion is left."""
        change = self._change
        maker = change.leaving if change.leaving and not change.helpers else change.helpers[0]
        receivers = [change.receiver] if change.leaving else change.difference.desired.group.agents
        made = {agent: self._read(paths.handover, agent.agent_id, [maker]) for agent in receivers}
        sources = {place: self._list_sources(place) for place in self._places}
        unmade = {place for place in sources for sent in made.values() if sent.shares.keys().isdisjoint(sources[place])}
        if unmade:
            self._ask_makers(maker, unmade)
            return True
        others = [self._ask_receiver(agent, made[agent], sources) for agent in receivers if agent != change.receiver]
        return any(others) or self._ask_receiver(change.receiver, made[change.receiver], sources)

    def _list_sources(self, place: Place) -> set[Place]:
        """Where the same share is: another agent's handover may have added a revision since this one began."""
        shares = {
            other: agent.share
            for other, group in handovers.list_groups({place[0]: self._valid[place[0]]})
            for agent in group.agents
            if agent.agent_id == self._old_id
        }
        return {place, *(other for other, share in shares.items() if share == shares.get(place))}

    def _ask_makers(self, maker: RecordedAgent, places: set[Place]) -> None:
        helpers = self._change.helpers[1:]
        old = self._change.difference.group
        step = replace(self._step, old_group_id=successions.identify_group(old) if self._change.helpers else "")
        released = {agent: self._read(paths.replacement, maker.agent_id, [agent]) for agent in helpers}
        needed = old.threshold - 1 if self._change.helpers else 0
        short = {place for place in places if sum(place in sent.shares for sent in released.values()) < needed}
        for agent, sent in released.items():
            if missing := short - sent.shares.keys():
                want(self._wanted, agent, step, (place[0] for place in missing))
        if not short:
            statements = [path for sent in released.values() for path in sent.select(places)]
            want(self._wanted, maker, step, (place[0] for place in places), statements)

    def _ask_receiver(self, agent: RecoveryAgent, made: _Sent, sources: Mapping[Place, set[Place]]) -> bool:
        is_prover = not self._change.leaving and agent == self._change.receiver
        series = paths.succession if is_prover else paths.takeover
        signed = handovers.walk_signed_for(self._vault, self._old_id, agent, series)
        taken = {share.place for share in signed if share.share in made.shares.get(share.place, ())}
        waiting = {place for each in sources.values() if not each & taken for place in each}
        if not waiting:
            return False
        statements = made.select(waiting)
        places = set[Place]().union(*statements.values())
        more = [] if self._change.leaving else self._vault.list(f"approvals/succession/{self._old_id}/")
        if is_prover:
            senders: list[RecordedAgent | RecoveryAgent] = [self._change.helpers[0]]
            senders += self._change.difference.desired.group.agents
            more += self._read(paths.replacement, agent.agent_id, senders).select(places)
        step = replace(self._step, name="take_over" if self._change.leaving else "take_new_shares")
        want(self._wanted, agent, step, (place[0] for place in places), [*statements, *more])
        return True

    def _read(self, path_of: handovers.PathOf, to_id: str, senders: Iterable[RecordedAgent | RecoveryAgent]) -> _Sent:
        sent = _Sent()
        for agent_id, certificate in {(agent.agent_id, agent.signing_certificate) for agent in senders}:
            for path, envelope in thinned_series.walk(self._vault, path_of(to_id, agent_id, 1)[:-1]):
                for item in Handover.list_verified([envelope], certificate, agent_id=self._old_id, successor=self._new):
                    sent.statements[path] = {share.place for share in item.shares}
                    for share in item.shares:
                        sent.shares.setdefault(share.place, set()).add(share.digest)
        return sent
