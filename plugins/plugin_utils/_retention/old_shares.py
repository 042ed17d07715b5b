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
    collect_successors,
    find_stored,
    have_enough_successors,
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
            shares = self._find_shares(page)
            self._note(shares)
            yield shares

        statements = self._find_messages()
        self._note(statements)
        yield statements

    def _note(self, batch: Batch) -> None:
        self.gone.update(batch.paths)
        self._changed.update(batch.key_ids)

    def make_result(self) -> Result:
        """After ``walk``: a row for each key, and who must act for the remaining shares."""
        coverage = layer_coverage.Coverage(self._vault, self.gone)
        rows: list[Row] = []
        for page in decisions.read_targets(self._vault, self._decision):
            rows += self._judge(page, coverage)

        steps = []
        for names, playbook in ((self.absent, "approve_decision"), (self.unproven, "prove")):
            if names:
                steps.append(f"{', '.join(sorted(names))} must run the playbook {playbook}")
        for row in rows:
            if row["state"] not in ("protected", "retired"):
                row["missing"] = "; ".join(steps)
        return {"changed": any(row["changed"] for row in rows), "results": rows, "warnings": self._list_warnings()}

    def _list_warnings(self) -> list[str]:
        """Return warnings about the successors because of whom old shares are kept."""
        warnings = []
        for name in sorted(self.unproven):
            warnings.append(
                f"old shares are kept because the successor {name!r} has not proven in the last "
                f"{agent_proofs.LASTING.days} days that their keys decrypt shares; have them run the playbook prove, "
                "then try again"
            )
        if self.silent:
            names = ", ".join(sorted(self.silent))
            warnings.append(f"old shares are kept because these successors have not approved this decision: {names}")
        return warnings

    def _find_shares(self, page: Sequence[Target]) -> Batch:
        valid, in_use = current_revisions.read_revisions(self._vault, [target.key_id for target in page])
        poll = decisions.read_poll(self._vault, self._decision_id, self._decision, in_use)
        approved = {key_id: revisions for key_id, revisions in in_use.items() if decisions.is_decided(poll, revisions)}
        self._approved.update(approved)
        for revisions in in_use.values():
            for agent in list_agents(revisions):
                if not has_voted(agent, poll):
                    self.absent.add(agent.name)

        named_digests: set[str] = set()
        for target in page:
            named_digests.update(target.sealed_keys)
        valid_of_approved = {key_id: valid[key_id] for key_id in approved}
        replaced = self._find_replaced(valid_of_approved, approved, poll, named_digests)
        for revisions in valid_of_approved.values():
            for revision in revisions:
                self._taken.update(handed_messages.list_taken(revision, replaced.keys()))
        self._unseen.update(self._find_unseen(approved, poll, named_digests))

        if self._retires:
            stored_paths = self._vault.exists(stored_shares.list_names(replaced))
            key_ids = {replaced[stored_shares.name_plainly(path)] for path in stored_paths}
            return Batch(stored_paths, key_ids, "replaced shares")

        unlayered = self._find_own(approved, poll, named_digests)
        existing = self._vault.exists(replaced)
        for path, key_id in replaced.items():
            if path in existing:
                unlayered[path] = key_id
        return Batch(unlayered.keys(), set(unlayered.values()), "shares without their post-quantum layer")

    def _find_messages(self) -> Batch:
        """The statements of which nobody needs a share any more."""
        statements = handed_messages.read(self._vault, self._retires)
        needed_key_ids: set[str] = set()
        for statement in statements.values():
            needed_key_ids |= _list_key_ids(statement.seats - self._taken)
        needed_key_ids -= destroyed_archives.find(self._vault, needed_key_ids)

        paths_to_destroy = set()
        key_ids: set[str] = set()
        for path, statement in statements.items():
            unfinished_key_ids = _list_key_ids(statement.seats - self._taken)
            if unfinished_key_ids & needed_key_ids or statement.copies & self._unseen:
                continue
            paths_to_destroy.add(path)
            key_ids |= _list_key_ids(statement.seats)

        description = "handed over" if self._retires else "handed over without a post-quantum layer"
        return Batch(paths_to_destroy, key_ids, description)

    def _judge(self, page: Sequence[Target], coverage: layer_coverage.Coverage) -> list[Row]:
        """A row for each of these keys."""
        valid, in_use = current_revisions.read_revisions(self._vault, [target.key_id for target in page])
        if self._retires:
            goal = "retired"
            unfinished = self._find_keys_with_replaced_shares(valid, in_use)
        else:
            goal = "protected"
            unfinished = set(coverage.find_open(valid, self.gone))

        rows = []
        for target in page:
            if target.key_id not in self._approved:
                state = "not approved"
            elif target.key_id in unfinished:
                state = f"not {goal}"
            else:
                state = goal
            changed = target.key_id in self._changed
            rows.append(Row(key_id=target.key_id, key_owner=target.key_owner, changed=changed, state=state, missing=""))
        return rows

    def _find_keys_with_replaced_shares(self, valid: Sound, in_use: Sound) -> set[str]:
        """Return the IDs of the keys for which a former agent's replaced share remains in the vault."""
        replaced = self._replaced.find(valid, in_use)
        remaining = self._vault.exists(stored_shares.list_names(replaced)) - self.gone
        key_ids = set()
        for key_id, revisions in valid.items():
            if remaining & stored_shares.list_names(list_shares(revisions)):
                key_ids.add(key_id)
        return key_ids

    def _find_own(
        self, approved: Mapping[str, Iterable[Record]], poll: Poll, named_digests: Set[str]
    ) -> dict[str, str]:
        """The shares that go of agents who have approved, each with its key ID."""
        key_id_by_path = {}
        for key_id, revisions in approved.items():
            for agent in list_agents(revisions):
                if _has_confirmed_share(agent, poll, named_digests):
                    key_id_by_path[path_of(agent)] = key_id
        return {path: key_id_by_path[path] for path in stored_shares.find_twins(self._vault, key_id_by_path)}

    def _find_unseen(self, approved: Sound, poll: Poll, named_digests: Set[str]) -> set[str]:
        unconfirmed = set()
        for revisions in approved.values():
            for agent in list_agents(revisions):
                if not _has_confirmed_share(agent, poll, named_digests):
                    unconfirmed.add(path_of(agent))
        existing = self._vault.exists(unconfirmed)
        return {name_digest(path) for path in unconfirmed - existing}

    def _find_replaced(self, valid: Sound, approved: Sound, poll: Poll, named_digests: Set[str]) -> dict[str, str]:
        """The same of former agents, also where they are gone already."""
        replaced = {}
        successors: set[RecordedAgent] = set()
        for path, successor_sets in self._replaced.find(valid, approved).items():
            if name_digest(path) in named_digests:
                replaced[path] = successor_sets
                successors |= collect_successors(successor_sets)

        approving = {agent for agent in successors if _has_confirmed_share(agent, poll, named_digests)}
        confirmed = find_stored(self._vault, approving, allow_unlayered=self._retires)
        proven = confirmed - self._find_unproven(confirmed)

        paths_to_destroy = set()
        for path, successor_sets in replaced.items():
            if have_enough_successors(successor_sets, proven):
                paths_to_destroy.add(path)
                continue
            awaited = collect_successors(successor_sets)
            if have_enough_successors(successor_sets, confirmed):
                self.unproven.update(agent.name for agent in awaited & (confirmed - proven))
            else:
                self.silent.update(agent.name for agent in awaited if not has_voted(agent, poll))

        key_id_by_path = {}
        for key_id, revisions in valid.items():
            for path in list_shares(revisions) & paths_to_destroy:
                key_id_by_path[path] = key_id
        return key_id_by_path

    def _find_unproven(self, successors: Set[RecordedAgent]) -> set[RecordedAgent]:
        certificates = {agent.agent_id: agent.signing_certificate for agent in successors}
        proofs = agent_proofs.read(self._vault, certificates)
        for listed in read_roster(self._vault, self._groups).agents:
            if listed.is_lost:
                proofs.pop(listed.agent_id, None)

        without_proof = set()
        for agent in successors:
            if not agent_proofs.is_current(proofs.get(agent.agent_id), times.now()):
                without_proof.add(agent)
        return without_proof


def _has_confirmed_share(agent: RecordedAgent, poll: Poll, named_digests: Set[str]) -> bool:
    """Return whether the decision names the agent's share and has their approval, which implies they decrypted it."""
    return agent.share in named_digests and has_voted(agent, poll)


def _list_key_ids(members: Iterable[handed_messages.Seat]) -> set[str]:
    """Return the key IDs in these references to recorded agents."""
    return {key_id for key_id, _number, _group_name, _agent_id in members}
