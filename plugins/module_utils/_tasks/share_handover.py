# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of share_handover: re-encrypt a departing agent's shares to their successor, on the agent's machine.

For each revision that lists this agent with these keys, the share is decrypted, compared with the record, and encrypted
to the successor (_custody/membership/handed_shares.py). Anything else that the agent's keys decrypt is not passed on.
"""

from __future__ import annotations

import contextlib

from .._base.errors import FormatError, OptionError
from .._base.formats import canonical
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._custody.membership import handed_shares
from .._custody.membership.change_options import parse_kem_certificate, parse_successor
from .._custody.release import release, revisions
from .._lifecycle.key_access import keys_of_agent
from .._pki.statements.handover_statement import sign_handover
from .._pki.statements.successors import Successor
from .._protocol import share_handover as protocol
from .._protocol.agent_keys import SharesRequest
from .._protocol.share_transfer import IdentifyReply


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Re-encrypt a departing recovery agent's secret shares to their successor, and sign that transfer.

    The controller first calls this only to get the agent's ID, in which case nothing else is done.
    """
    params = task.params
    successor = parse_successor(params["successor"])
    kem_certificate = parse_kem_certificate(params["successor"])
    with keys_of_agent.open_keys(params) as keys:
        if successor.agent_id == keys.agent_id:
            raise OptionError(
                "successor: has the encryption key of this agent; name the successor, or use your earlier keys"
            )
        if task.step == protocol.IDENTIFY.name:
            return FlowResult(False, [], relay=IdentifyReply(agent_id=keys.agent_id))
        return _hand_over(task.read_relay(protocol.HAND_OVER), keys, successor, kem_certificate)


def _hand_over(
    request: SharesRequest, keys: release.AgentKeys, successor: Successor, kem_certificate: bytes
) -> FlowResult[protocol.HandOverReply, protocol.Row]:
    """Re-encrypt a departing recovery agent's secret shares to their successor, and sign that transfer.

    ``kem_certificate`` is the successor's post-quantum (ML-KEM) certificate, or empty.
    """
    handed = []
    results = []
    for key_id, relayed in request["keys"].items():
        messages = {digest: canonical.decode_base64(text) for digest, text in relayed["shares"].items()}
        for text in relayed["records"]:
            with contextlib.suppress(FormatError):  # key_archive_info reports malformed revisions
                revision = revisions.read(canonical.decode_base64(text), key_id)
                shares, problems = handed_shares.reencrypt_for_successor(
                    revision, messages, keys, successor, kem_certificate
                )
                handed += shares
                if shares or problems:
                    row = protocol.Row(
                        key_id=key_id,
                        record=revision.number,
                        key_owner=revision.key_owner,
                        groups=[share.group for share in shares],
                        problems=[str(problem) for problem in problems],
                        changed=bool(shares),
                    )
                    results.append(row)

    signed = sign_handover(keys.agent_id, successor, handed, keys.signing_key)
    handovers = [canonical.encode_base64(envelope) for envelope in signed]
    reply = protocol.HandOverReply(agent_id=keys.agent_id, handovers=handovers)
    return FlowResult(bool(handed), results, relay=reply)
