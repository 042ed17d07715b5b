# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of agent_proof: prove on an agent's own machine that their keys still decrypt their shares.

No decrypted share leaves the machine.
"""

from __future__ import annotations

from .._base.errors import AgentUnknown, FormatError, OptionError, RecoveryError
from .._base.formats import canonical, times
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._custody.release import release, revisions
from .._custody.sealing import wrapped_key_open
from .._lifecycle.key_access import keys_of_agent, personal_keys
from .._pki.keys import identity, possession
from .._pki.statements import proof_statement
from .._protocol import agent_proof as protocol
from .._protocol.agent_keys import RecordsAndShares


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Test that a recovery agent can still decrypt a sample of their key shares, and sign the result.

    If ``task.step`` asks for a failure report instead, only sign a statement that the agent cannot decrypt them.
    """
    if task.step == protocol.FAIL.name:
        return _sign_failure(task)
    return _prove(task)


def _prove(task: HostTask[protocol.Options]) -> FlowResult[protocol.SignedProof | protocol.MissingKey, protocol.Row]:
    """Prove possession of a recovery agent's encryption key, decrypt a sample of their shares, and sign the result."""
    relay = task.read_relay(protocol.PROVE)
    with keys_of_agent.open_keys(task.params) as keys:
        if keys.agent_id not in relay["challenges"]:
            raise AgentUnknown(f"no record names the agent {keys.name!r} with this encryption key ({keys.agent_id})")
        answer = possession.answer_challenge(keys.encryption_key, keys.agent_id, relay["challenges"][keys.agent_id])

        results: list[protocol.Row] = []
        try:
            for key_id, relayed in relay["keys"].items():
                results += check_own_shares(key_id, relayed, keys)
        except OptionError as error:
            # The other keys are already loaded, so post_quantum_key is the only option that can be missing here.
            if keys.load_post_quantum_key is not None:
                raise
            return FlowResult(False, [], relay=protocol.MissingKey(missing_key=str(error)))

        if keys.signer_id not in relay["signers"][keys.agent_id]:
            raise AgentUnknown(f"signing_key: the records name another signing key for the agent {keys.name!r}")
        failed = sum(row["problem"] is not None for row in results)
        proof = proof_statement.Proof(
            agent_id=keys.agent_id,
            created=times.format_time(times.now()),
            shares=relay["shares"],
            opened=len(results) - failed,
            failed=failed,
        )
        envelope = proof.sign(keys.signing_key)

    signed = protocol.SignedProof(agent_id=keys.agent_id, answer=answer, proof=canonical.encode_base64(envelope))
    return FlowResult(True, results, relay=signed)


def _sign_failure(task: HostTask[protocol.Options]) -> FlowResult[dict[str, str], None]:
    """Sign a statement that a recovery agent cannot decrypt their key shares. Only the signing key is loaded."""
    relay = task.read_relay(protocol.FAIL)
    signed = {}
    with personal_keys.open_keys(task.params, ["signing_key"]) as (signing_key,):
        for agent_id, signer_ids in relay["signers"].items():
            if identity.key_id_of_private_key(signing_key) in signer_ids:
                now = times.format_time(times.now())
                proof = proof_statement.Proof(agent_id, now, relay["shares"], opened=0, failed=1)
                signed[agent_id] = canonical.encode_base64(proof.sign(signing_key))
    return FlowResult(bool(signed), [], relay=signed)


def check_own_shares(key_id: str, relayed: RecordsAndShares, keys: release.AgentKeys) -> list[protocol.Row]:
    """Try to decrypt a recovery agent's secret shares of one key, and return the outcome and any error for each.

    ``relayed`` has the key's archive records and encrypted shares, as the controller sent them.
    """
    messages = {digest: canonical.decode_base64(text) for digest, text in relayed["shares"].items()}
    rows = []
    for text in relayed["records"]:
        revision = revisions.read(canonical.decode_base64(text), key_id)
        for group, agent in release.find_memberships(revision, keys):
            problem = None
            try:
                share = release.decrypt_share(revision, group, agent, messages, keys)
                if share.wrapped:
                    wrapped_key_open.decrypt_session_key(share, keys.wrapping_key)
            except (RecoveryError, FormatError) as error:
                problem = str(error)
            rows.append(protocol.Row(key_id=key_id, record=revision.number, group=group.name, problem=problem))
    return rows
