# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shares that nobody needs: those without a post-quantum layer (``protect``), or all replaced ones (``retire``).

Nobody but its agent can see that a share with the layer opens: what is inside is ciphertext. So a share goes only when
its own agent has approved the decision, which its machine signs after it has opened them all. An old share goes when
enough of its heirs (replaced_shares.py) have approved, have taken over the shares by which it is replaced, and have
proven lately that their keys open shares. With it go the statements in which agents have handed over shares of its
place without the layer, as soon as that is true of each share in them.

As for each decision about a key, m agents of a group must have approved for every revision that is in use. The decision
names the shares. What gets its layer later was not opened by anybody, and stays until the agents are asked again.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_destruction import Result, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import Decision, Target
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, has_voted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    destroyed_archives,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound, list_agents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import agent_proofs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import read_roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import handed_messages, layer_coverage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention.replaced_shares import (
    ReplacedShares,
    find_stored,
    list_shares,
    name_digest,
    path_of,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class Batch(NamedTuple):
    """Objects to destroy, the keys that they belong to, and the words for the event."""

    paths: Set[str]
    key_ids: Set[str]
    what: str


class OldShares:
    """Finds what one decision with the purpose ``protect`` or ``retire`` condemns. It destroys nothing itself.

    Attributes:
        gone: paths that were destroyed; in check mode, those that would be.
        unproven: names of agents for whose proof old shares wait.
        silent: names of those for whose approval they wait.
        absent: names of all agents who have not approved.
    """

    def __init__(
        self, vault: Vault, decision_id: str, decision: Decision, recovery_groups: Sequence[Mapping[str, Any]]
    ) -> None:
        self.gone: set[str] = set()
        self.unproven: set[str] = set()
        self.silent: set[str] = set()
        self.absent: set[str] = set()
        self._vault = vault
        self._decision_id = decision_id
        self._decision = decision
        self._groups = recovery_groups
        self._retires = decision.purpose == "retire"
        self._replaced = ReplacedShares(vault)
        self._approved: set[str] = set()
        self._changed: set[str] = set()
        #: Places that others have taken for good.
        self._taken: set[handed_messages.Seat] = set()
        #: Shares that are there with the layer alone, and whose agents have not opened it for this decision.
        self._unseen: set[str] = set()

    def walk(self) -> Iterator[Batch]:
        """The shares page by page, then the statements. The caller destroys each batch before it takes the next."""
        for page in decisions.read_targets(self._vault, self._decision):
            yield self._note(self._find_shares(page))
        yield self._note(self._find_messages())

    def _note(self, batch: Batch) -> Batch:
        self.gone.update(batch.paths)
        self._changed.update(batch.key_ids)
        return batch

    def make_result(self) -> Result:
        """After ``walk``: a row for each key, and who must act for the remaining shares."""
        coverage = layer_coverage.Coverage(self._vault, self.gone)
        rows = [
            row for page in decisions.read_targets(self._vault, self._decision) for row in self._judge(page, coverage)
        ]
        warnings = [
            f"old shares are kept because the successor {name!r} has not proven in the last "
            f"{agent_proofs.LASTING.days} days that their keys decrypt shares; have them run the playbook prove, then "
            "try again"
            for name in sorted(self.unproven)
        ]
        if self.silent:
            names = ", ".join(sorted(self.silent))
            warnings.append(f"old shares are kept because these successors have not approved this decision: {names}")
        steps = [
            f"{', '.join(sorted(names))} must run the playbook {playbook}"
            for names, playbook in ((self.absent, "approve_decision"), (self.unproven, "prove"))
            if names
        ]
        for row in rows:
            if row["state"] not in ("protected", "retired"):
                row["missing"] = "; ".join(steps)
        return {"changed": any(row["changed"] for row in rows), "results": rows, "warnings": warnings}

    def _find_shares(self, page: Sequence[Target]) -> Batch:
        vault = self._vault
        sound, present = current_revisions.read_revisions(vault, [target.key_id for target in page])
        poll = decisions.read_poll(vault, self._decision_id, self._decision, present)
        approved = {key_id: revisions for key_id, revisions in present.items() if decisions.is_decided(poll, revisions)}
        self._approved.update(approved)
        self.absent.update(
            agent.name
            for revisions in present.values()
            for agent in list_agents(revisions)
            if not has_voted(agent, poll)
        )
        named = {digest for target in page for digest in target.sealed_keys}
        known = {key_id: sound[key_id] for key_id in approved}
        replaced = self._find_replaced(known, approved, poll, named)
        for revision in (revision for revisions in known.values() for revision in revisions):
            self._taken.update(handed_messages.list_taken(revision, replaced.keys()))
        self._unseen.update(self._find_unseen(approved, poll, named))
        if self._retires:
            going = vault.exists(stored_shares.list_names(replaced))
            return Batch(going, {replaced[stored_shares.name_plainly(path)] for path in going}, "replaced shares")
        own = self._find_own(approved, poll, named)
        existing = vault.exists(replaced)
        bare = {**own, **{path: key_id for path, key_id in replaced.items() if path in existing}}
        return Batch(bare.keys(), set(bare.values()), "shares without their post-quantum layer")

    def _find_messages(self) -> Batch:
        """The statements of which nobody needs a share any more."""
        handed = handed_messages.read(self._vault, self._retires)
        needed = {key_id for each in handed.values() for key_id, *dummy in each.seats - self._taken}
        needed -= destroyed_archives.find(self._vault, needed)
        going = {
            path: {key_id for key_id, *dummy in each.seats}
            for path, each in handed.items()
            if not any(seat[0] in needed for seat in each.seats - self._taken) and not each.copies & self._unseen
        }
        return Batch(
            going.keys(),
            set[str]().union(*going.values()),
            "handed over" if self._retires else "handed over without a post-quantum layer",
        )

    def _judge(self, page: Sequence[Target], coverage: layer_coverage.Coverage) -> list[Row]:
        """A row for each of these keys."""
        sound, present = current_revisions.read_revisions(self._vault, [target.key_id for target in page])
        if self._retires:
            left = self._vault.exists(stored_shares.list_names(self._replaced.find(sound, present))) - self.gone
            lying_open = {key_id for key_id in sound if left & stored_shares.list_names(list_shares(sound[key_id]))}
        else:
            lying_open = set(coverage.find_open(sound, self.gone))
        done = "retired" if self._retires else "protected"
        states = {True: f"not {done}", False: done}
        return [
            {
                "key_id": target.key_id,
                "key_owner": target.key_owner,
                "changed": target.key_id in self._changed,
                "state": states[target.key_id in lying_open] if target.key_id in self._approved else "not approved",
                "missing": "",
            }
            for target in page
        ]

    def _find_own(self, approved: Mapping[str, Iterable[Record]], poll: Poll, named: Set[str]) -> dict[str, str]:
        """The shares that go of agents who have approved, each with its key ID."""
        wanted = {
            path_of(agent): key_id
            for key_id, revisions in approved.items()
            for agent in list_agents(revisions)
            if agent.share in named and has_voted(agent, poll)
        }
        return {path: wanted[path] for path in stored_shares.find_twins(self._vault, wanted)}

    def _find_unseen(self, approved: Sound, poll: Poll, named: Set[str]) -> set[str]:
        agents = (agent for revisions in approved.values() for agent in list_agents(revisions))
        unseen = {path_of(agent) for agent in agents if agent.share not in named or not has_voted(agent, poll)}
        return {name_digest(path) for path in unseen - self._vault.exists(unseen)}

    def _find_replaced(self, sound: Sound, approved: Sound, poll: Poll, named: Set[str]) -> dict[str, str]:
        """The same of former agents, also where they are gone already."""
        replaced = {
            path: heirs for path, heirs in self._replaced.find(sound, approved).items() if name_digest(path) in named
        }
        heirs = {heir for some in replaced.values() for each in some for heir in each.agents}
        opening = {heir for heir in heirs if heir.share in named and has_voted(heir, poll)}
        opening = find_stored(self._vault, opening, self._retires)
        able = opening - self._find_unproven(opening)
        going = {path for path, some in replaced.items() if all(each.are_enough(able.__contains__) for each in some)}
        for path in replaced.keys() - going:
            waiting = {heir for each in replaced[path] for heir in each.agents}
            if all(each.are_enough(opening.__contains__) for each in replaced[path]):
                self.unproven.update(heir.name for heir in waiting & (opening - able))
            else:
                self.silent.update(heir.name for heir in waiting if not has_voted(heir, poll))
        return {path: key_id for key_id, revisions in sound.items() for path in list_shares(revisions) & going}

    def _find_unproven(self, heirs: Set[RecordedAgent]) -> set[RecordedAgent]:
        agents = {heir.agent_id: heir.signing_certificate for heir in heirs}
        proofs = agent_proofs.read(self._vault, agents)
        roster = read_roster(self._vault, self._groups)
        for agent in (agent for agent in roster.agents if agent.is_lost):
            proofs.pop(agent.agent_id, None)
        return {heir for heir in heirs if not agent_proofs.is_current(proofs.get(heir.agent_id), times.now())}
