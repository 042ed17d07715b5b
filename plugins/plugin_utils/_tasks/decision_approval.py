# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of decision_approval, on the agent's own machine.

What the agent is shown is computed from the decision's pages and the records, and never from words of the requester,
except for the reason.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, RecordMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import decision_approval as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import SharesRequest
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import (
    RETIRE_REVISION,
    SHARE_PURPOSES,
    Target,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import describe_requester
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions, vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    destroyed_archives,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import require_agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Approve a decision as one agent."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    decision_id = check_id(task.params["decision_id"], "decision_id")
    with task.log.refusals_recorded("decide", []):
        task.require_own_machine("decision_approval")
        return add_warnings(_approve(task, decision_id), remarks)


class About:
    """What a decision is about, for the agent to see.

    Attributes:
        agents: by each ID that the records have for this agent, the key ID of its signing key.
        names: of all agents of these keys.
    """

    def __init__(self, name: str) -> None:
        self._name = name
        self.agents: dict[str, str] = {}
        self.names: set[str] = set()
        self._owners: Counter[str] = Counter()
        self._holds: Counter[str] = Counter()
        self._former: Counter[str] = Counter()

    def add(self, vault: Vault, page: Sequence[Target], purpose: str) -> Sound:
        """Compare some targets with the vault; returns their revisions in use.

        Raises:
            RecordMismatch: they are not as the decision says.
        """
        sound, present = current_revisions.read_revisions(vault, [target.key_id for target in page])
        for reasons in decisions.find_held(vault, present).values():
            self._holds.update(set(reasons))
        for target in page:
            if target.key_owner not in {revision.key_owner for revision in present[target.key_id]}:
                raise RecordMismatch(
                    f"key {target.key_id} is not archived for {target.key_owner!r}, although the decision says so"
                )
        if purpose in SHARE_PURPOSES:
            self._former.update(_count_former(page, sound, present))
        if purpose == RETIRE_REVISION:
            self._former.update(_count_retiring(page, sound))
        self._owners.update(target.key_owner for target in page)
        self.names.update(agent.name for dummy, agent in _list_agents(present))
        self.agents.update(
            {
                agent.agent_id: key_id_of_certificate(agent.signing_certificate)
                for dummy, agent in _list_agents(present)
                if agent.name == self._name
            }
        )
        return present

    def show(self) -> protocol.DecisionScope:
        """As the module returns it."""
        holds = sorted(self._holds.items())
        former = sorted(self._former.items())
        owners = sorted(self._owners.items())
        return {
            "key_count": sum(self._owners.values()),
            "key_owners": [{"key_owner": show(owner), "key_count": count} for owner, count in owners],
            "holds": [{"reason": show(reason), "key_count": count} for reason, count in holds],
            "former_agents": [{"name": show(name), "key_count": count} for name, count in former],
        }


def _approve(task: ControllerTask[protocol.Options], decision_id: str) -> TaskResult:
    envelope = decisions.read_envelope(task.vault, decision_id)
    decision = decisions.read(task.vault, decision_id)
    about = About(task.params["agent"])
    covered_keys: list[protocol.CoveredKey] = []
    unverified: set[str] = set()
    for page in decisions.read_targets(task.vault, decision):
        present = about.add(task.vault, page, decision.purpose)
        covered_keys += [_describe_key(target, present[target.key_id][-1]) for target in page]
        if decision.purpose in SHARE_PURPOSES:
            _check_layers(task, present, {digest for target in page for digest in target.sealed_keys}, decision.purpose)
        if decision.purpose == RETIRE_REVISION:
            unverified |= _decrypt_new_shares(task, page)
    require_agent(task.params["agent"], about.names)
    for agent_id in unverified:
        about.agents.pop(agent_id, None)
    names = (paths.decision_approval(decision_id, agent_id, 1) for agent_id in about.agents)
    approvals = {path.split("/")[3]: [canonical.encode(content)] for path, content in task.vault.read(names).items()}
    relay = protocol.ApproveRequest(envelope=canonical.encode(envelope), agents=about.agents, approvals=approvals)
    reply = task.call(protocol.APPROVE, relay)
    if reply.relay["approvals"] and not task.check_mode:
        detail = f"decision {decision_id}, {decision.purpose}: agent {task.params['agent']}"
        task.log.write("decide", "success", detail=detail)  # first, as with an approval
        for agent_id, text in reply.relay["approvals"].items():
            decisions.add_approval(task.vault, decision_id, agent_id, canonical.decode(text))
    return {
        "changed": reply.changed,
        "decision_id": decision_id,
        "purpose": decision.purpose,
        "reason": decision.reason,
        **about.show(),
        "covered_keys": covered_keys,
        "requester": describe_requester(decision.requester_certificate),
    }


def _describe_key(target: Target, revision: Record) -> protocol.CoveredKey:
    """Return an item of ``covered_keys``."""
    return {
        "key_id": target.key_id,
        "key_owner": show(target.key_owner),
        "host": show(revision.host),
        "key": show(revision.place),
    }


def _count_former(page: Iterable[Target], sound: Sound, present: Sound) -> Counter[str]:
    """Of how many keys old shares go, by the name of the former agent whom they are for.

    Raises:
        RecordMismatch: the decision names what is no share of its key. Whoever approved it could not say what goes.
    """
    former: Counter[str] = Counter()
    for target in page:
        names = _name_shares(sound[target.key_id])
        named = set(target.sealed_keys)
        if not named <= names.keys():
            raise RecordMismatch(
                f"key {target.key_id} does not have the shares that the decision lists; ask for a new decision"
            )
        former.update({names[digest] for digest in named - _name_shares(present[target.key_id]).keys()})
    return former


def _count_retiring(page: Iterable[Target], valid: Sound) -> Counter[str]:
    """Count the keys of which each old agent loses a share, by the agent's name.

    Raises:
        RecordMismatch: the decision names something that is neither a sealed key nor a share of its key.
    """
    retiring: Counter[str] = Counter()
    for target in page:
        revisions = valid[target.key_id]
        known = {*_name_shares(revisions), *(revision.sealed_key for revision in revisions)}
        if not known.issuperset(target.sealed_keys):
            raise RecordMismatch(
                f"key {target.key_id} does not have the revisions that the decision lists; ask for a new decision"
            )
        old = [revision for revision in revisions if revision.sealed_key in target.sealed_keys]
        retiring.update(set(_name_shares(old).values()))
    return retiring


def _decrypt_new_shares(task: ControllerTask[protocol.Options], page: Sequence[Target]) -> set[str]:
    """Have the agent's machine decrypt each of their shares that the decision names.

    Returns:
        The IDs under which the agent must not sign: they have such shares, for another encryption key than this one.

    Raises:
        HostFailed: a share cannot be decrypted.
    """
    name = task.params["agent"]
    valid = records.read_valid(task.vault, [target.key_id for target in page])
    wanted: Sound = {}
    agent_ids = set()
    for target in page:
        for revision in valid[target.key_id]:
            agents = records.list_agents([revision])
            own = {agent.agent_id for agent in agents if agent.name == name and agent.share in target.sealed_keys}
            if own:
                wanted.setdefault(target.key_id, []).append(revision)
                agent_ids |= own
    if not wanted:
        return set()
    reply = task.call(protocol.DECRYPT, SharesRequest(keys=vault_contents.read_for_agent(task.vault, wanted, name)))
    return agent_ids - {reply.relay["agent_id"]}


def _name_shares(revisions: Iterable[Record]) -> dict[str, str]:
    """By its digest, the name of each share's agent."""
    return {agent.share: agent.name for agent in records.list_agents(revisions)}


def _check_layers(
    task: ControllerTask[protocol.Options], present: Mapping[str, Iterable[Record]], going: Set[str], purpose: str
) -> None:
    """See that the agent's machine takes the post-quantum layer off each of its shares that the decision names.

    Raises:
        HostFailed: it does not.
        ObjectNotFound: one of them is not in the vault with the layer.
    """
    agents = list(_list_agents(present))
    own = {agent.agent_id for dummy, agent in agents if agent.name == task.params["agent"]}
    shares = {
        paths.layered_share(agent.agent_id, agent.share): key_id
        for key_id, agent in agents
        if agent.agent_id in own and agent.share in going
    }
    layered = {path.rsplit("/", 1)[1]: canonical.encode(content) for path, content in task.vault.read(shares).items()}
    missing = {key_id for path, key_id in shares.items() if path.rsplit("/", 1)[1] not in layered}
    if purpose == "protect" and missing - destroyed_archives.find(task.vault, missing):
        raise ObjectNotFound(
            "a share whose post-quantum layer this agent must decrypt is missing from the vault; run the audit"
        )
    if layered:
        task.call(protocol.CHECK, protocol.CheckRequest(shares=layered))


def _list_agents(revisions: Mapping[str, Iterable[Record]]) -> Iterator[tuple[str, RecordedAgent]]:
    """Each agent with the key ID."""
    for key_id, series in revisions.items():
        yield from ((key_id, agent) for revision in series for group in revision.groups for agent in group.agents)
