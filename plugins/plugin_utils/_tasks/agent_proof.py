# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of agent_proof: draw a sample of an agent's shares, and store the agent's signed proof.

It runs on the agent's own machine.
"""

from __future__ import annotations

import secrets

from ...module_utils._base import messages
from ...module_utils._base.errors import AgentUnknown, OptionError
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.record import Record, RecordedAgent
from ...module_utils._base.messages import Message
from ...module_utils._pki.keys import identity, possession
from ...module_utils._protocol import agent_proof as protocol
from ...module_utils._protocol.agent_keys import RecordsAndShares
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostFailed
from .._custody.approvals import vault_contents
from .._state.ledger import current_revisions, destroyed_archives
from .._state.ledger.entries import agent_proofs
from .._state.ledger.records import ValidRevisions, list_agents
from .._state.vault.contract import Vault
from .._state.vault.suggestion import suggest

#: Errors that show that one of the agent's keys is missing, damaged or replaced.
_KEY_LOSS_ERRORS = ("KeyNotFound", "KeyUnreadable", "HalvesDiffer", "FileMissing", "FileError", "AgentUnknown")


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Have a recovery agent decrypt a sample of their shares, and store the signed result in the vault."""
    # Check first, so that an error here cannot fail work that is already done.
    task.vault.report_expiring_credential()
    with task.log.refusals_recorded("prove", []):
        return _prove(task)


def _prove(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Test that a recovery agent can still decrypt a sample of their key shares, and store their signed result.

    The agent must also answer a challenge to prove possession of their encryption key.
    """
    name = task.params["agent"]
    size = task.params["sample"]
    if size < 1:
        raise OptionError("sample: must be 1 or more")
    sample = _draw_sample(task.vault, name, size)

    challenges = {}
    expected_answers = {}
    for agent in sample.agents.values():
        public_key = identity.canonicalize(identity.public_key_of_certificate(agent.encryption_certificate))
        challenge, expected_answer = possession.generate_challenge(public_key, agent.agent_id)
        challenges[agent.agent_id] = challenge
        expected_answers[agent.agent_id] = expected_answer

    fail_request = protocol.FailRequest(shares=sample.share_count, signers=sample.list_signers())
    sampled_keys = _read_sampled_shares(task.vault, sample, name)
    request = protocol.ProveRequest(**fail_request, challenges=challenges, keys=sampled_keys)
    try:
        reply = task.call(protocol.PROVE, request)
    except HostFailed as error:
        if task.check_mode or not _is_key_loss(error):
            raise
        remedy = _record_failure(task, fail_request)
        raise HostFailed({**error.result, "msg": f"{error}. {remedy}"}) from None

    proof = reply.relay
    if "missing_key" in proof:
        message = proof["missing_key"]
        if not task.check_mode:
            remedy = _record_failure(task, fail_request)
            message = f"{message}. {remedy}"
        failure = {**reply.raw, "failed": True, "msg": message, "error_class": OptionError.__name__}
        failure.pop("results", None)
        raise HostFailed(failure)

    agent_id = proof["agent_id"]
    possession.check_answer(expected_answers.get(agent_id, ""), proof["answer"])
    failed = [row for row in reply.results if row["problem"]]
    for row in failed:
        cause = f"a share does not open: {row['key_id'][:16]}...: {row['problem']}"
        messages.report(Message("share-does-not-open", cause, key_id=row["key_id"]))
    decrypted = len(reply.results) - len(failed)

    if not task.check_mode:
        detail = (
            f"{name} ({agent_id[:16]}) opened {decrypted} of {len(reply.results)} shares, and has {sample.share_count}"
        )
        task.log.write("prove", "failed" if failed else "success", detail=detail)
        agent_proofs.add(task.vault, agent_id, canonical.decode_base64(proof["proof"]))
    return {
        "changed": True,
        "agent_id": agent_id,
        "shares": sample.share_count,
        "opened": decrypted,
        "results": reply.results,
    }


def _is_key_loss(error: HostFailed) -> bool:
    """Return whether an error shows that one of the agent's private keys is missing, damaged or replaced.

    A wrong passphrase or PIN does not count: it may be a typing error, and a second attempt could lock a smart card.
    """
    return error.result.get("error_class") in _KEY_LOSS_ERRORS


def _record_failure(task: ControllerTask[protocol.Options], request: protocol.FailRequest) -> str:
    """Store a signed statement that an agent cannot decrypt their key shares, and return advice for the agent.

    Nothing is stored if the signing key is unusable too.
    """
    try:
        signed = task.call(protocol.FAIL, request).relay
    except HostFailed:
        signed = {}  # the signing key is lost too, which the message below reports
    for agent_id, proof in signed.items():
        agent_proofs.add(task.vault, agent_id, canonical.decode_base64(proof))

    if signed:
        outcome = "A failed proof was recorded and cancels your earlier one"
    else:
        outcome = "The failure cannot be recorded without your signing key, so your earlier proof still counts"
    return (
        f"{outcome}. Restore the key from your backup, and tell the officer. Without a backup, the officer must add "
        f"'lost: [{task.params['agent']}]' to your recovery group"
    )


def _read_sampled_shares(vault: Vault, sample: _Sample, name: str) -> dict[str, RecordsAndShares]:
    """Return, by key ID, the sampled archive records and the encrypted key shares of the agent with this name."""
    revisions_by_key: ValidRevisions = {}
    for revision in sample.list_revisions():
        revisions_by_key.setdefault(revision.key_id, []).append(revision)
    return vault_contents.read_for_agent(vault, revisions_by_key, name)


class _Sample:
    """A random sample of the record revisions that list an agent.

    It includes the latest revision of a key from a file, and that of a key from a token: these are the ones that may
    need the agent's post-quantum key and wrapping key.

    Attributes:
        share_count: The number of all revisions that list the agent.
        agents: The agent's entries in the records, by agent ID and signing certificate.
    """

    def __init__(self, size: int) -> None:
        """Start an empty random sample of at most ``size`` archive records."""
        self.share_count = 0
        self.agents: dict[tuple[str, bytes], RecordedAgent] = {}
        self._size = size
        self._drawn: list[Record] = []
        self._newest: dict[tuple[str, bool], Record] = {}

    def offer(self, revision: Record, own_entries: list[RecordedAgent]) -> None:
        """Consider an archive record for the random sample; ``own_entries`` are the tested agent's entries in it.

        Reservoir sampling gives all records the same chance, with bounded memory.
        """
        self.share_count += 1
        if len(self._drawn) < self._size:
            self._drawn.append(revision)
        else:
            index = secrets.randbelow(self.share_count)
            if index < self._size:
                self._drawn[index] = revision

        for agent in own_entries:
            self.agents[agent.agent_id, agent.signing_certificate] = agent
            kind = (agent.agent_id, bool(revision.wrapping))
            newest = self._newest.get(kind)
            if newest is None or revision.created >= newest.created:
                self._newest[kind] = revision

    def list_revisions(self) -> list[Record]:
        """Return the archive records on which a recovery agent's ability to decrypt their secret shares is tested.

        First come the newest record of a key from a file and that of a key from a token, then random ones. There are at
        most as many as the sample size.
        """
        shuffled = secrets.SystemRandom().sample(self._drawn, len(self._drawn))
        distinct = list(dict.fromkeys([*self._newest.values(), *shuffled]))
        return distinct[: self._size]

    def list_signers(self) -> dict[str, list[str]]:
        """Return, by agent ID, the IDs of the signing keys that the records list for the agent."""
        signers: dict[str, list[str]] = {}
        for agent_id, certificate in self.agents:
            signers.setdefault(agent_id, []).append(identity.key_id_of_certificate(certificate))
        return signers


def _draw_sample(vault: Vault, name: str, size: int) -> _Sample:
    """Draw a random sample of the current archive records that list this agent; raise AgentUnknown if none do."""
    sample = _Sample(size)
    names: set[str] = set()
    for _valid, in_use in current_revisions.iterate_valid_and_current(vault):
        without_share = destroyed_archives.find_without_share(vault, in_use, name)
        for key_id, revisions in in_use.items():
            for revision in revisions:
                agents = list(list_agents([revision]))
                names.update(agent.name for agent in agents)
                own_entries = [agent for agent in agents if agent.name == name]
                if own_entries and key_id not in without_share:
                    sample.offer(revision, own_entries)

    if not sample.share_count:
        raise AgentUnknown(f"agent: no record in this vault names an agent {name!r}{suggest(name, names)}")
    return sample
