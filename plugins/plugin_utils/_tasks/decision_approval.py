# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of decision_approval, which runs on the agent's own machine.

What the agent is shown is computed from the decision's target keys and from the archive records. The reason is the only
free text that comes from the requester.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set

from ...module_utils._base.errors import ObjectNotFound, RecordMismatch
from ...module_utils._base.formats import canonical, paths
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.formats.record import Record, RecordedAgent, check_id
from ...module_utils._pki.keys.identity import key_id_of_certificate
from ...module_utils._pki.statements.decision_statement import RETIRE_REVISION, SHARE_PURPOSES, Target
from ...module_utils._protocol import decision_approval as protocol
from ...module_utils._protocol.agent_keys import SharesRequest
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import vault_contents
from .._custody.membership.recorded_members import require_agent
from .._state.ledger import current_revisions, decisions, destroyed_archives, records
from .._state.ledger.records import ValidRevisions
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Approve, as one recovery agent, a decision to destroy archived keys or old shares, or to release a legal hold."""
    # Check first, so that an error here cannot fail a completed approval.
    task.vault.report_expiring_credential()
    decision_id = check_id(task.params["decision_id"], "decision_id")
    with task.log.refusals_recorded("decide", []):
        return _approve(task, decision_id)


class DecisionSummary:
    """A summary of the keys, owners, holds and agents that a decision affects, for the approving agent to review.

    Attributes:
        signer_ids: For each agent ID that the records have for the approving agent, the key ID of the signing key.
        agent_names: The names of all agents of these keys.
    """

    def __init__(self, agent_name: str) -> None:
        """Start an empty summary of the keys that a decision affects, for the approving agent with this name."""
        self._agent_name = agent_name
        self.signer_ids: dict[str, str] = {}
        self.agent_names: set[str] = set()
        self._owners: Counter[str] = Counter()
        self._holds: Counter[str] = Counter()
        self._former_agents: Counter[str] = Counter()

    def add_targets(self, vault: Vault, page: Sequence[Target], purpose: str) -> ValidRevisions:
        """Check some of the keys that a decision affects against the vault, and count them for the agent's review.

        Return the current revisions of their archive records, by key ID.

        Raises:
            RecordMismatch: The archive records contradict the decision.
        """
        valid, current = current_revisions.read_valid_and_current(vault, [target.key_id for target in page])
        for reasons in decisions.find_held(vault, current).values():
            self._holds.update(set(reasons))

        for target in page:
            recorded_owners = {revision.key_owner for revision in current[target.key_id]}
            if target.key_owner not in recorded_owners:
                raise RecordMismatch(
                    f"key {target.key_id} is not archived for {target.key_owner!r}, although the decision says so"
                )

        if purpose in SHARE_PURPOSES:
            self._former_agents.update(_count_keys_by_former_agent(page, valid, current))
        if purpose == RETIRE_REVISION:
            self._former_agents.update(_count_keys_by_retiring_agent(page, valid))
        self._owners.update(target.key_owner for target in page)

        for _key_id, agent in _list_agents(current):
            self.agent_names.add(agent.name)
            if agent.name == self._agent_name:
                self.signer_ids[agent.agent_id] = key_id_of_certificate(agent.signing_certificate)
        return current

    def describe_scope(self) -> protocol.DecisionScope:
        """Return the number of keys that a decision affects: in total and by key owner, legal hold and former agent."""
        holds = sorted(self._holds.items())
        former = sorted(self._former_agents.items())
        owners = sorted(self._owners.items())
        return {
            "key_count": sum(self._owners.values()),
            "key_owners": [{"key_owner": escape_controls(owner), "key_count": count} for owner, count in owners],
            "holds": [{"reason": escape_controls(reason), "key_count": count} for reason, count in holds],
            "former_agents": [{"name": escape_controls(name), "key_count": count} for name, count in former],
        }


def _approve(task: ControllerTask[protocol.Options], decision_id: str) -> TaskResult:
    """Check the keys that a decision affects, have the agent sign their approval, and store it in the vault."""
    envelope = decisions.read_envelope(task.vault, decision_id)
    decision = decisions.read(task.vault, decision_id)

    summary = DecisionSummary(task.params["agent"])
    unverified_ids: set[str] = set()
    for page in decisions.read_targets(task.vault, decision):
        current = summary.add_targets(task.vault, page, decision.purpose)
        if decision.purpose in SHARE_PURPOSES:
            _check_layers(task, current, _collect_digests(page), decision.purpose)
        if decision.purpose == RETIRE_REVISION:
            unverified_ids |= _decrypt_new_shares(task, page)
    require_agent(task.params["agent"], summary.agent_names)
    for agent_id in unverified_ids:
        summary.signer_ids.pop(agent_id, None)

    approvals = decisions.read_first_approvals(task.vault, decision_id, summary.signer_ids)
    relay = protocol.ApproveRequest(
        envelope=canonical.encode_base64(envelope), agents=summary.signer_ids, approvals=approvals
    )
    reply = task.call(protocol.APPROVE, relay)
    if reply.relay["approvals"] and not task.check_mode:
        # The event comes first: an interruption leaves one event too many, never an approval without its event.
        detail = f"decision {decision_id}, {decision.purpose}: agent {task.params['agent']}"
        task.log.write("decide", "success", detail=detail)
        for agent_id, encoded_approval in reply.relay["approvals"].items():
            decisions.add_approval(task.vault, decision_id, agent_id, canonical.decode_base64(encoded_approval))

    return {"changed": reply.changed, **summary.describe_scope()}


def _collect_digests(page: Iterable[Target]) -> set[str]:
    """Return the digests of all key shares and encrypted keys that a decision lists for these archived keys."""
    digests: set[str] = set()
    for target in page:
        digests.update(target.sealed_keys)
    return digests


def _count_keys_by_former_agent(page: Iterable[Target], valid: ValidRevisions, current: ValidRevisions) -> Counter[str]:
    """Count, by a former agent's name, the keys of which a decision would destroy that agent's secret share.

    ``valid`` has all valid revisions of the keys' archive records, and ``current`` those that are not superseded.

    Raises:
        RecordMismatch: The decision lists something that is not a share of its key, so the agent could not know what
            would be destroyed.
    """
    key_counts: Counter[str] = Counter()
    for target in page:
        names_by_digest = _map_shares_to_agent_names(valid[target.key_id])
        listed_digests = set(target.sealed_keys)
        if not listed_digests.issubset(names_by_digest):
            raise RecordMismatch(
                f"key {target.key_id} does not have the shares that the decision lists; ask for a new decision"
            )
        former_digests = listed_digests.difference(_map_shares_to_agent_names(current[target.key_id]))
        former_names = {names_by_digest[digest] for digest in former_digests}
        key_counts.update(former_names)
    return key_counts


def _count_keys_by_retiring_agent(page: Iterable[Target], valid: ValidRevisions) -> Counter[str]:
    """Count, by recovery agent's name, the keys for which a decision would destroy that agent's old secret share.

    These shares belong to old encrypted copies of keys that were archived again. ``page`` has the keys that the
    decision lists, and ``valid`` all valid versions of their archive records.

    Raises:
        RecordMismatch: The decision lists something that is neither an encrypted copy nor a share of its key.
    """
    key_counts: Counter[str] = Counter()
    for target in page:
        revisions = valid[target.key_id]
        known_digests = set(_map_shares_to_agent_names(revisions))
        known_digests.update(revision.sealed_key for revision in revisions)
        if not known_digests.issuperset(target.sealed_keys):
            raise RecordMismatch(
                f"key {target.key_id} does not have the revisions that the decision lists; ask for a new decision"
            )
        old_revisions = [revision for revision in revisions if revision.sealed_key in target.sealed_keys]
        old_names = set(_map_shares_to_agent_names(old_revisions).values())
        key_counts.update(old_names)
    return key_counts


def _decrypt_new_shares(task: ControllerTask[protocol.Options], page: Sequence[Target]) -> set[str]:
    """Have a recovery agent's machine decrypt each of their key shares that a decision lists for these keys.

    Returns:
        The agent IDs under which the agent must not sign, because their listed shares are for another encryption key.

    Raises:
        HostFailed: A share cannot be decrypted.
    """
    name = task.params["agent"]
    valid = records.read_valid(task.vault, [target.key_id for target in page])
    revisions_to_check: ValidRevisions = {}
    agent_ids = set()
    for target in page:
        for revision in valid[target.key_id]:
            agents = records.list_agents([revision])
            own_ids = {agent.agent_id for agent in agents if agent.name == name and agent.share in target.sealed_keys}
            if own_ids:
                revisions_to_check.setdefault(target.key_id, []).append(revision)
                agent_ids |= own_ids
    if not revisions_to_check:
        return set()

    relay = SharesRequest(keys=vault_contents.read_for_agent(task.vault, revisions_to_check, name))
    reply = task.call(protocol.DECRYPT, relay)
    return agent_ids - {reply.relay["agent_id"]}


def _map_shares_to_agent_names(revisions: Iterable[Record]) -> dict[str, str]:
    """Return, by the digest of each encrypted key share in these archive records, the name of its recovery agent."""
    return {agent.share: agent.name for agent in records.list_agents(revisions)}


def _check_layers(
    task: ControllerTask[protocol.Options],
    current: Mapping[str, Iterable[Record]],
    listed_digests: Set[str],
    purpose: str,
) -> None:
    """Have a recovery agent's machine test that it can remove the post-quantum encryption from their key shares.

    Only the shares in the ``current`` archive records that the decision lists in ``listed_digests`` are tested.

    Raises:
        HostFailed: The agent cannot remove the post-quantum encryption from a share.
        ObjectNotFound: The decision is to destroy the copies without post-quantum encryption (``purpose`` is
            ``protect``), and the vault has no copy of a share with it.
    """
    agents = list(_list_agents(current))
    own_ids = {agent.agent_id for _key_id, agent in agents if agent.name == task.params["agent"]}
    key_ids_by_path = {}
    for key_id, agent in agents:
        if agent.agent_id in own_ids and agent.share in listed_digests:
            key_ids_by_path[paths.layered_share(agent.agent_id, agent.share)] = key_id

    layered_shares = {}
    for path, content in task.vault.read(key_ids_by_path).items():
        digest = path.rsplit("/", 1)[1]
        layered_shares[digest] = canonical.encode_base64(content)

    incomplete_keys = set()
    for path, key_id in key_ids_by_path.items():
        digest = path.rsplit("/", 1)[1]
        if digest not in layered_shares:
            incomplete_keys.add(key_id)
    if purpose == "protect":
        destroyed_keys = destroyed_archives.find(task.vault, incomplete_keys)
        if incomplete_keys - destroyed_keys:
            raise ObjectNotFound(
                "a share whose post-quantum layer this agent must decrypt is missing from the vault; run the audit"
            )

    if layered_shares:
        task.call(protocol.CHECK, protocol.CheckRequest(shares=layered_shares))


def _list_agents(revisions: Mapping[str, Iterable[Record]]) -> Iterator[tuple[str, RecordedAgent]]:
    """Yield each recovery agent in the archive records of each key, together with the key ID."""
    for key_id, series in revisions.items():
        for agent in records.list_agents(series):
            yield key_id, agent
