# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the shares that a decision may destroy: those without a post-quantum layer, or all replaced ones.

The decision's purpose is ``protect`` in the first case, and ``retire`` in the second.

Only its own agent can check that a share with the layer can be decrypted, because the layer encloses ciphertext. So a
share is destroyed only if its agent has approved the decision, which their machine signs after it has decrypted all
their shares that the decision names. A replaced share is destroyed when enough of its successors (replaced_shares.py)
have approved, have accepted the shares that replace it, and have recently proven that their keys decrypt shares. A
statement in which agents handed over shares without the layer is destroyed once this is true for each of its shares.

As for every decision about a key, m agents of a group must have approved for each revision in use. The decision names
the shares. A share that gets its layer later has not been checked, and is kept until the agents approve a new decision.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, NamedTuple

from ....module_utils._base import messages
from ....module_utils._base.formats.record import Record, RecordedAgent
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements.decision_statement import Decision, Target
from ....module_utils._pki.statements.quorum import Poll, has_voted
from ....module_utils._protocol.key_destruction import Result, Row
from ..._state.ledger import agent_standing, current_revisions, decisions, destroyed_archives, stored_shares
from ..._state.ledger.records import ValidRevisions, list_agents
from ..._state.vault.contract import Vault
from ..membership.roster import read_roster
from . import layer_coverage, share_statements
from .replaced_shares import (
    ReplacedShares,
    collect_successors,
    find_successors_with_shares,
    get_share_digest,
    get_share_path,
    have_enough_successors,
    list_share_paths,
)


class Batch(NamedTuple):
    """The vault paths of objects to destroy, the IDs of their keys, and their description for the event log."""

    paths: Set[str]
    key_ids: Set[str]
    description: str


class OldShares:
    """Finds the objects that a decision to ``protect`` or ``retire`` approves for destruction. It destroys nothing.

    Attributes:
        destroyed_paths: The vault paths that were destroyed; in check mode, those that would be.
        successors_without_proof: The names of the successors without a recent proof, for whom old shares are kept.
        successors_without_approval: The names of the successors without an approval, for whom old shares are kept.
        agents_without_approval: The names of all agents who have not approved.
    """

    def __init__(
        self, vault: Vault, decision_id: str, decision: Decision, recovery_groups: Sequence[Mapping[str, Any]]
    ) -> None:
        """Prepare to select the old key shares whose destruction the recovery agents have voted on in ``decision``."""
        self.destroyed_paths: set[str] = set()
        self.successors_without_proof: set[str] = set()
        self.successors_without_approval: set[str] = set()
        self.agents_without_approval: set[str] = set()
        self._vault = vault
        self._decision_id = decision_id
        self._decision = decision
        self._recovery_groups = recovery_groups
        self._is_retiring = decision.purpose == "retire"
        self._replaced = ReplacedShares(vault)
        self._approved: set[str] = set()
        self._changed: set[str] = set()
        #: The recorded agents and groups that successors have permanently replaced.
        self._replaced_members: set[share_statements.MemberRef] = set()
        #: The digests of shares that exist only with the layer, and were not decrypted for this decision.
        self._unconfirmed_digests: set[str] = set()

    def walk(self) -> Iterator[Batch]:
        """Yield batches of vault objects whose destruction the recovery agents have approved.

        The old key shares come first, in one batch for each page of keys. The last batch has the signed statements that
        transferred shares between agents and are no longer needed.

        The caller must destroy each batch before it requests the next one.
        """
        for page in decisions.read_targets(self._vault, self._decision):
            shares = self._find_shares(page)
            self._mark_destroyed(shares)
            yield shares

        statements = self._find_unneeded_statements()
        self._mark_destroyed(statements)
        yield statements

    def _mark_destroyed(self, batch: Batch) -> None:
        """Remember a batch of vault objects as destroyed, and the archived keys that they belong to as changed."""
        self.destroyed_paths.update(batch.paths)
        self._changed.update(batch.key_ids)

    def build_result(self) -> Result:
        """Return the task's result: whether each key's old shares are destroyed, and which agents must still act.

        Call this after ``walk`` has yielded the objects to destroy.
        """
        coverage = layer_coverage.Coverage(self._vault, self.destroyed_paths)
        rows: list[Row] = []
        for page in decisions.read_targets(self._vault, self._decision):
            rows += self._build_rows(page, coverage)

        steps = []
        for names, action in (
            (self.agents_without_approval, "approve the decision"),
            (self.successors_without_proof, "prove that their keys work"),
        ):
            if names:
                steps.append(f"{', '.join(sorted(names))} must {action}")
        for row in rows:
            if row["state"] not in ("protected", "retired"):
                row["missing"] = "; ".join(steps)
        self._report_awaited_successors()
        return {"changed": any(row["changed"] for row in rows), "results": rows}

    def _report_awaited_successors(self) -> None:
        """Report that former agents' key shares are kept because their successors have yet to act."""
        for name in sorted(self.successors_without_proof):
            cause = (
                f"old shares are kept because the successor {name!r} has not proven in the last "
                f"{agent_standing.PROOF_VALIDITY.days} days that their keys decrypt shares"
            )
            remedy = Remedy("run the playbook agents, which asks them for a proof, then try again")
            messages.report(Message("old-shares-kept", cause, remedy))
        if self.successors_without_approval:
            names = ", ".join(sorted(self.successors_without_approval))
            cause = f"old shares are kept because these successors have not approved this decision: {names}"
            messages.report(Message("old-shares-kept", cause))

    def _find_shares(self, page: Sequence[Target]) -> Batch:
        """Return the vault paths and key IDs of the old secret shares whose destruction the agents have approved.

        ``page`` has the archived keys to check. Also remember which recovery agents have yet to approve, and which have
        been replaced by new agents.
        """
        valid, in_use = current_revisions.read_valid_and_current(self._vault, [target.key_id for target in page])
        poll = decisions.read_poll(self._vault, self._decision_id, self._decision, in_use)
        approved = {key_id: revisions for key_id, revisions in in_use.items() if decisions.is_decided(poll, revisions)}
        self._approved.update(approved)
        for revisions in in_use.values():
            for agent in list_agents(revisions):
                if not has_voted(agent, poll):
                    self.agents_without_approval.add(agent.name)

        named_digests: set[str] = set()
        for target in page:
            named_digests.update(target.sealed_keys)
        valid_of_approved = {key_id: valid[key_id] for key_id in approved}
        replaced = self._find_replaced(valid_of_approved, approved, poll, named_digests)
        for revisions in valid_of_approved.values():
            for revision in revisions:
                self._replaced_members.update(share_statements.iter_replaced_members(revision, replaced.keys()))
        self._unconfirmed_digests.update(self._find_unconfirmed_digests(approved, poll, named_digests))

        if self._is_retiring:
            stored_paths = self._vault.exists(stored_shares.include_layered_paths(replaced))
            key_ids = {replaced[stored_shares.convert_to_plain_path(path)] for path in stored_paths}
            return Batch(stored_paths, key_ids, "replaced shares")

        unlayered = self._find_unlayered_duplicates(approved, poll, named_digests)
        existing = self._vault.exists(replaced)
        for path, key_id in replaced.items():
            if path in existing:
                unlayered[path] = key_id
        return Batch(unlayered.keys(), set(unlayered.values()), "shares without their post-quantum layer")

    def _find_unneeded_statements(self) -> Batch:
        """Return the vault paths and key IDs of the messages between recovery agents that can be destroyed.

        These are the signed messages that passed secret shares to new agents, and in which no share is still needed.
        """
        statements = share_statements.read(self._vault, self._is_retiring)
        needed_key_ids: set[str] = set()
        for statement in statements.values():
            needed_key_ids |= _list_key_ids(statement.members - self._replaced_members)
        needed_key_ids -= destroyed_archives.find(self._vault, needed_key_ids)

        paths_to_destroy = set()
        key_ids: set[str] = set()
        for path, statement in statements.items():
            unfinished_key_ids = _list_key_ids(statement.members - self._replaced_members)
            if unfinished_key_ids & needed_key_ids or statement.unlayered_digests & self._unconfirmed_digests:
                continue
            paths_to_destroy.add(path)
            key_ids |= _list_key_ids(statement.members)

        description = "handed over" if self._is_retiring else "handed over without a post-quantum layer"
        return Batch(paths_to_destroy, key_ids, description)

    def _build_rows(self, page: Sequence[Target], coverage: layer_coverage.Coverage) -> list[Row]:
        """Return each key's entry in the task's ``results``: whether its old shares are destroyed, or not yet approved.

        If the purpose is to destroy the shares that lack post-quantum encryption, ``coverage`` finds the keys that
        still have a quorum of those.
        """
        valid, in_use = current_revisions.read_valid_and_current(self._vault, [target.key_id for target in page])
        if self._is_retiring:
            goal = "retired"
            unfinished = self._find_keys_with_replaced_shares(valid, in_use)
        else:
            goal = "protected"
            unfinished = set(coverage.find_unprotected_keys(valid, self.destroyed_paths))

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

    def _find_keys_with_replaced_shares(self, valid: ValidRevisions, in_use: ValidRevisions) -> set[str]:
        """Return the IDs of the keys for which a former agent's secret share is still stored although it is replaced.

        ``valid`` has all valid revisions of the keys' archive records, and ``in_use`` those that are not superseded.
        """
        replaced = self._replaced.find(valid, in_use)
        remaining = self._vault.exists(stored_shares.include_layered_paths(replaced)) - self.destroyed_paths
        key_ids = set()
        for key_id, revisions in valid.items():
            if remaining & stored_shares.include_layered_paths(list_share_paths(revisions)):
                key_ids.add(key_id)
        return key_ids

    def _find_unlayered_duplicates(
        self, approved: Mapping[str, Iterable[Record]], poll: Poll, named_digests: Set[str]
    ) -> dict[str, str]:
        """Find the secret shares that can be destroyed because the vault also has them with post-quantum encryption.

        Return their key IDs by vault path. ``approved`` has the archive records of the keys to check, by key ID. A
        share counts only if the decision to destroy it lists its digest (``named_digests``), and the recovery agent who
        holds it has signed an approval (``poll``).
        """
        key_id_by_path = {}
        for key_id, revisions in approved.items():
            for agent in list_agents(revisions):
                if _has_confirmed_share(agent, poll, named_digests):
                    key_id_by_path[get_share_path(agent)] = key_id
        return {
            path: key_id_by_path[path] for path in stored_shares.find_stored_in_both_forms(self._vault, key_id_by_path)
        }

    def _find_unconfirmed_digests(self, approved: ValidRevisions, poll: Poll, named_digests: Set[str]) -> set[str]:
        """Return the digests of secret shares that exist only with post-quantum encryption, and may be undecryptable.

        ``approved`` has the archive records of the keys to check. A share is known to decrypt if a decision to destroy
        old shares lists it (``named_digests``) and its recovery agent has signed an approval (``poll``). Otherwise the
        message that transferred it to the agent may hold its only usable copy, and must be kept.
        """
        unconfirmed = set()
        for revisions in approved.values():
            for agent in list_agents(revisions):
                if not _has_confirmed_share(agent, poll, named_digests):
                    unconfirmed.add(get_share_path(agent))
        existing = self._vault.exists(unconfirmed)
        return {get_share_digest(path) for path in unconfirmed - existing}

    def _find_replaced(
        self, valid: ValidRevisions, approved: ValidRevisions, poll: Poll, named_digests: Set[str]
    ) -> dict[str, str]:
        """Find the secret shares of former recovery agents that may be destroyed; return their key IDs by vault path.

        Shares that are already destroyed are included. Enough of the new agents who replace a share's holder must have
        approved, and have recently proven that they can decrypt shares. For the other replaced shares that the decision
        lists, remember which new agents must still act.

        Args:
            valid: All valid versions of the keys' archive records, by key ID.
            approved: The current versions, for the keys for which a quorum has approved the destruction.
            poll: The agents' signed approvals.
            named_digests: The digests of the shares that the decision lists. Other shares are never returned.
        """
        replaced = {}
        successors: set[RecordedAgent] = set()
        for path, successor_sets in self._replaced.find(valid, approved).items():
            if get_share_digest(path) in named_digests:
                replaced[path] = successor_sets
                successors |= collect_successors(successor_sets)

        approving = {agent for agent in successors if _has_confirmed_share(agent, poll, named_digests)}
        confirmed = find_successors_with_shares(self._vault, approving, allow_unlayered=self._is_retiring)
        proven = confirmed - self._find_agents_without_proof(confirmed)

        paths_to_destroy = set()
        for path, successor_sets in replaced.items():
            if have_enough_successors(successor_sets, proven):
                paths_to_destroy.add(path)
                continue
            awaited = collect_successors(successor_sets)
            if have_enough_successors(successor_sets, confirmed):
                self.successors_without_proof.update(agent.name for agent in awaited & (confirmed - proven))
            else:
                self.successors_without_approval.update(agent.name for agent in awaited if not has_voted(agent, poll))

        key_id_by_path = {}
        for key_id, revisions in valid.items():
            for path in list_share_paths(revisions) & paths_to_destroy:
                key_id_by_path[path] = key_id
        return key_id_by_path

    def _find_agents_without_proof(self, successors: Set[RecordedAgent]) -> set[RecordedAgent]:
        """Return the new agents who are reported lost, or have not recently proven that they can decrypt shares."""
        certificates = {agent.agent_id: agent.signing_certificate for agent in successors}
        proven_ids = agent_standing.find_with_current_proof(self._vault, certificates)
        for listed in read_roster(self._vault, self._recovery_groups).agents:
            if listed.is_lost:
                proven_ids.discard(listed.agent_id)
        return {agent for agent in successors if agent.agent_id not in proven_ids}


def _has_confirmed_share(agent: RecordedAgent, poll: Poll, named_digests: Set[str]) -> bool:
    """Return whether a recovery agent has shown that they can decrypt their key share, by approving a decision.

    The share must be among the decision's ``named_digests``, because the agent's machine decrypts those before it
    signs. ``poll`` has the signed approvals.
    """
    return agent.share in named_digests and has_voted(agent, poll)


def _list_key_ids(members: Iterable[share_statements.MemberRef]) -> set[str]:
    """Return the key IDs from tuples of key ID, record revision number, recovery group name and agent ID."""
    return {key_id for key_id, _number, _group_name, _agent_id in members}
