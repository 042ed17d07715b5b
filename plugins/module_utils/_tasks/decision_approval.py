# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of decision_approval: approve a decision about archived keys on the agent's own machine.

No share leaves that machine.

1. The decision has the ID that the agent received out of band, its requester signed it, and it has not expired.
2. The requester is not this agent.
3. The approval is signed for this decision, purpose and agent.

For the purposes ``protect`` and ``retire``, the step ``check`` comes first. The agent's ML-KEM key must remove the
post-quantum layer from each of their shares, and the content must be the share that the record names. This proves that
the copy without the layer can be destroyed.

For the purpose ``retire_revision``, the step ``decrypt`` comes first: the agent decrypts each of their new shares.
"""

from __future__ import annotations

from typing import cast

from .._base.errors import AgentUnknown, OptionError, RequesterApproves, ShareMismatch
from .._base.formats import canonical, times
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._custody.sealing import post_quantum_layer_open
from .._lifecycle.key_access import keys_of_agent, personal_keys
from .._pki.keys.identity import key_id_of_certificate, key_id_of_private_key
from .._pki.statements import decision_statement
from .._pki.statements.decision_statement import DecisionApproval
from .._protocol import decision_approval as protocol
from .._protocol.agent_keys import AgentKeyOptions
from .agent_proof import check_own_shares


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """On a recovery agent's machine, test that their key shares can be decrypted, or sign their vote for a decision.

    ``task.step`` selects the action. A decision is, for example, to destroy archived keys or old shares.
    """
    if task.step == protocol.CHECK.name:
        return _check_layers(task)
    if task.step == protocol.DECRYPT.name:
        return _decrypt_new_shares(task)
    return _approve(task)


def _approve(task: HostTask[protocol.Options]) -> FlowResult[protocol.ApproveReply, None]:
    """Verify a decision about archived keys, such as to destroy them, and sign the recovery agent's approval of it.

    An agent who has had several encryption keys has an ID for each. One approval is signed for each ID that has not
    approved yet.
    """
    params = task.params
    relay = task.read_relay(protocol.APPROVE)
    decision = decision_statement.verify(canonical.decode_base64(relay["envelope"]), params["decision_id"])  # 1
    decision_statement.require_unexpired(decision)

    with personal_keys.open_keys(params, ["signing_key"]) as (signing_key,):
        own_signer_id = key_id_of_private_key(signing_key)
        if key_id_of_certificate(decision.requester_certificate) == own_signer_id:  # 2
            raise RequesterApproves(f"agent {params['agent']!r} requested this decision and cannot approve it")
        own_ids = [agent_id for agent_id, signer_id in relay["agents"].items() if signer_id == own_signer_id]
        if not own_ids:
            raise AgentUnknown(f"no record of these keys names an agent {params['agent']!r} with this signing key")

        now = times.format_time(times.now())
        signed = {}
        for agent_id in own_ids:
            if not relay["approvals"].get(agent_id):
                approval = DecisionApproval(params["decision_id"], decision.purpose, agent_id, now)
                signed[agent_id] = canonical.encode_base64(approval.sign(signing_key))  # 3
    return FlowResult(bool(signed), [], relay=protocol.ApproveReply(approvals=signed))


def _check_layers(task: HostTask[protocol.Options]) -> FlowResult[None, None]:
    """Verify that an agent's ML-KEM key removes the post-quantum encryption from each share that the controller sent.

    Raises:
        OptionError: The agent has no ML-KEM key on this machine.
        OpenError: A layer cannot be decrypted, or contains something other than the recorded share.
    """
    load_key = keys_of_agent.get_post_quantum_loader(task.params, "signing_key")
    if load_key is None:
        raise OptionError(
            "post_quantum_key: is missing; this decision concerns shares with a post-quantum layer that only this "
            "key can decrypt. Give its path; if it is lost, have the agent replaced (docs/reference/agents.md)"
        )
    key = load_key()

    for digest, encoded_share in task.read_relay(protocol.CHECK)["shares"].items():
        post_quantum_layer_open.remove_layer(canonical.decode_base64(encoded_share), key, digest)
    return FlowResult(False, [])


def _decrypt_new_shares(task: HostTask[protocol.Options]) -> FlowResult[protocol.DecryptReply, protocol.ShareRow]:
    """Verify that the recovery agent can decrypt each key share that the controller sent.

    Raises:
        OptionError: The task names no encryption key.
        ShareMismatch: A share cannot be decrypted, or does not match its record.
    """
    if task.params["encryption_key"] is None:
        raise OptionError("encryption_key: is missing; this decision requires you to decrypt your new shares first")
    relay = task.read_relay(protocol.DECRYPT)

    rows: list[protocol.ShareRow] = []
    with keys_of_agent.open_keys(cast(AgentKeyOptions, task.params)) as keys:
        for key_id, relayed in relay["keys"].items():
            rows.extend(check_own_shares(key_id, relayed, keys))

    failed = [row for row in rows if row["problem"]]
    if failed:
        raise ShareMismatch(
            f"{len(failed)} of your new shares cannot be decrypted, so nothing was signed. The first is of the key "
            f"{failed[0]['key_id'][:16]}...: {failed[0]['problem']}. Tell the officer"
        )
    return FlowResult(False, rows, relay=protocol.DecryptReply(agent_id=keys.agent_id))
