# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of agent_proof, on the agent's own machine: it draws the sample, and keeps the proof."""

from __future__ import annotations

import secrets

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AgentUnknown, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity, possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import agent_proof as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import RecordsAndShares
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

#: Errors that show that one of the agent's keys is missing, damaged or replaced.
_KEY_LOSSES = ("KeyNotFound", "KeyUnreadable", "HalvesDiffer", "FileMissing", "FileError", "AgentUnknown")


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Have an agent open a sample of its shares."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    with task.log.refusals_recorded("prove", []):
        task.require_own_machine("agent_proof")
        return add_warnings(_prove(task), remarks)


def _prove(task: ControllerTask[protocol.Options]) -> TaskResult:
    name = task.params["agent"]
    size = task.params["sample"]
    if size < 1:
        raise OptionError("sample: must be 1 or more")
    sample = _draw(task.vault, name, size)
    challenges = {}
    expected = {}
    for agent in sample.agents.values():
        public_key = identity.make_canonical(identity.public_key_of_certificate(agent.encryption_certificate))
        challenges[agent.agent_id], expected[agent.agent_id] = possession.make_challenge(public_key, agent.agent_id)
    relay = protocol.FailRequest(shares=sample.shares, signers=sample.list_signers())
    request = protocol.ProveRequest(**relay, challenges=challenges, keys=_fetch(task.vault, sample, name))
    try:
        reply = task.call(protocol.PROVE, request)
    except HostFailed as error:
        if task.check_mode or not _is_key_loss(error):
            raise
        raise HostFailed({**error.result, "msg": f"{error}. {_record_failure(task, relay)}"}) from None
    proof = reply.relay
    if "missing_key" in proof:
        message = proof["missing_key"]
        if not task.check_mode:
            message = f"{message}. {_record_failure(task, relay)}"
        failure = {**reply.raw, "failed": True, "msg": message, "error_class": OptionError.__name__}
        failure.pop("results", None)
        raise HostFailed(failure)
    agent_id = proof["agent_id"]
    possession.check_answer(expected.get(agent_id, ""), proof["answer"])
    problems = [f"{row['key_id'][:16]}...: {row['problem']}" for row in reply.results if row["problem"]]
    opened = len(reply.results) - len(problems)
    if not task.check_mode:
        detail = f"{name} ({agent_id[:16]}) opened {opened} of {len(reply.results)} shares, and has {sample.shares}"
        task.log.write("prove", "failed" if problems else "success", detail=detail)
        _store(task.vault, agent_id, proof["proof"])
    result = {"changed": True, "agent_id": agent_id, "shares": sample.shares, "opened": opened}
    return add_warnings({**result, "results": reply.results}, [f"a share does not open: {text}" for text in problems])


def _is_key_loss(error: HostFailed) -> bool:
    """A wrong passphrase or PIN is not one: it may be a typing error, and a second try could lock a card."""
    return error.result.get("error_class") in _KEY_LOSSES


def _record_failure(task: ControllerTask[protocol.Options], relay: protocol.FailRequest) -> str:
    """Store a failed proof if the signing key still works; returns what the agent must do next."""
    try:
        signed = task.call(protocol.FAIL, relay).relay
    except HostFailed:
        signed = {}  # the signing key is lost, too, as the message below says
    for agent_id, proof in signed.items():
        _store(task.vault, agent_id, proof)
    outcome = (
        "A failed proof was recorded and cancels your earlier one; if this vault is a copy, return it for merge"
        if signed
        else "The failure cannot be recorded without your signing key, so your earlier proof still counts"
    )
    return (
        f"{outcome}. Restore the key and run prove again, or have the administrator add "
        f"'lost: [{task.params['agent']}]' to your recovery group"
    )


def _store(vault: Vault, agent_id: str, proof: str) -> None:
    numbered.add(vault, paths.proof, {agent_id: lambda dummy: canonical.decode(proof)})


def _fetch(vault: Vault, sample: _Sample, name: str) -> dict[str, RecordsAndShares]:
    """Records and shares of the sample, by key ID."""
    wanted: Sound = {}
    for revision in sample.list_revisions():
        wanted.setdefault(revision.key_id, []).append(revision)
    return vault_contents.read_for_agent(vault, wanted, name)


class _Sample:
    """A random sample of the revisions that name an agent.

    It includes the newest one of a key from a file and from a token: only these may need the agent's post-quantum and
    wrapping keys.
    """

    def __init__(self, size: int) -> None:
        self.shares = 0
        self.agents: dict[tuple[str, bytes], RecordedAgent] = {}
        self._size = size
        self._drawn: list[Record] = []
        self._newest: dict[tuple[str, bool], Record] = {}

    def offer(self, revision: Record, own: list[RecordedAgent]) -> None:
        """Each revision has the same chance, without all of them in memory (reservoir sampling)."""
        self.shares += 1
        if len(self._drawn) < self._size:
            self._drawn.append(revision)
        elif (index := secrets.randbelow(self.shares)) < self._size:
            self._drawn[index] = revision
        for agent in own:
            self.agents[agent.agent_id, agent.signing_certificate] = agent
            kind = (agent.agent_id, bool(revision.wrapping))
            if revision.created >= self._newest.get(kind, revision).created:
                self._newest[kind] = revision

    def list_revisions(self) -> list[Record]:
        """The sample."""
        drawn = secrets.SystemRandom().sample(self._drawn, len(self._drawn))
        return list(dict.fromkeys([*self._newest.values(), *drawn]))[: self._size]

    def list_signers(self) -> dict[str, list[str]]:
        """By agent ID, the IDs of the signing keys that the records name."""
        signers: dict[str, list[str]] = {}
        for agent_id, certificate in self.agents:
            signers.setdefault(agent_id, []).append(identity.key_id_of_certificate(certificate))
        return signers


def _draw(vault: Vault, name: str, size: int) -> _Sample:
    sample = _Sample(size)
    names: set[str] = set()
    for dummy, present in current_revisions.walk_present(vault):
        for revision in (item for revisions in present.values() for item in revisions):
            agents = [agent for group in revision.groups for agent in group.agents]
            names.update(agent.name for agent in agents)
            if own := [agent for agent in agents if agent.name == name]:
                sample.offer(revision, own)
    if not sample.shares:
        raise AgentUnknown(f"agent: no record in this vault names an agent {name!r}{suggest(name, names)}")
    return sample
