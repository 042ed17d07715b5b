# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of freeze_lift: sign one agent's approval to unfreeze a key, on the agent's own machine.

No share is decrypted or released.

1. The key's freezes are exactly those whose ID the agent received: none more, and none fewer.
2. A revision of the key's record names this agent with the signing key on this machine.
3. The approval is signed for this key, these freezes and this agent.
"""

from __future__ import annotations

import contextlib

from .._base.errors import AgentUnknown, ApprovalMismatch, FormatError
from .._base.formats import canonical, freeze, record, times
from .._base.host_task import FlowResult, HostTask
from .._custody.release import revisions
from .._lifecycle.key_access import personal_keys
from .._pki.keys.identity import key_id_of_certificate, key_id_of_private_key
from .._pki.statements import lift_statement as lifts
from .._pki.statements.codec import Head, check_reason
from .._pki.statements.quorum import has_voted
from .._protocol import freeze_lift as protocol
from .._protocol.common import LogHead


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.UnfreezeReply, None]:
    """Sign a recovery agent's approval to unfreeze an archived key, which means to lift the block on its recovery.

    An agent has one ID per encryption key. An approval is signed for each of their IDs that has no valid one yet.
    """
    params = task.params
    relay = task.read_relay(protocol.UNFREEZE)
    key_id = params["key_id"]
    freeze_id = params["freeze_id"]
    check_reason(params["reason"])

    stored_freezes = [canonical.decode_base64(text) for text in relay["freezes"]]
    _require_expected_freezes(key_id, freeze_id, stored_freezes)  # 1
    records = _parse_records(relay["records"], key_id)
    approvals_by_agent = {}
    for agent_id, encoded_approvals in relay["lifts"].items():
        approvals_by_agent[agent_id] = [canonical.decode_base64(text) for text in encoded_approvals]
    poll = lifts.build_poll(key_id, freeze_id, approvals_by_agent)

    signed = {}
    with personal_keys.open_keys(params, ["signing_key"]) as (signing_key,):
        own_entries = _find_agent_entries(records, params["agent"], key_id_of_private_key(signing_key))  # 2
        unsigned_ids = [agent_id for agent_id, agent in own_entries.items() if not has_voted(agent, poll)]
        for agent_id in unsigned_ids:
            envelope = _sign_approval(params, agent_id, relay["head"], signing_key)  # 3
            signed[agent_id] = canonical.encode_base64(envelope)

    return FlowResult(bool(signed), [], relay=protocol.UnfreezeReply(lifts=signed))


def _require_expected_freezes(key_id: str, freeze_id: str, contents: list[bytes]) -> None:
    """Raise ApprovalMismatch unless a key's freezes (records that block its recovery) are those that were reviewed.

    ``contents`` has the records as they are stored now, and ``freeze_id`` is the digest of the reviewed ones.
    """
    current_id = freeze.compute_freeze_id(key_id, contents)
    if current_id != freeze_id:
        raise ApprovalMismatch(
            f"the freezes of key {key_id[:16]}... have the ID {current_id}, not {freeze_id}: a freeze was added, or "
            "the ID is wrong. Review them with key_archive_info before you unfreeze the key"
        )


def _parse_records(texts: list[str], key_id: str) -> list[record.Record]:
    """Parse a key's base64-encoded archive records, and skip the invalid ones; key_archive_info reports those."""
    records = []
    for text in texts:
        with contextlib.suppress(FormatError):
            records.append(revisions.read(canonical.decode_base64(text), key_id))
    return records


def _find_agent_entries(records: list[record.Record], name: str, signer_id: str) -> dict[str, record.RecordedAgent]:
    """Return the entries of the recovery agent with this name and signing key in a key's archive records.

    The result is by agent ID, newest first.

    An agent whose encryption key was renewed has several agent IDs.
    """
    entries = {}
    for revision in reversed(records):
        for group in revision.groups:
            for agent in group.agents:
                if agent.name == name and key_id_of_certificate(agent.signing_certificate) == signer_id:
                    entries[agent.agent_id] = agent
    if not entries:
        raise AgentUnknown(f"no record of the key names the agent {name!r} with this signing key")
    return entries


def _sign_approval(params: protocol.Options, agent_id: str, head: LogHead, signing_key: object) -> bytes:
    """Return a recovery agent's signed approval to lift the block on an archived key's recovery (to unfreeze it).

    ``head``, the number and digest of the last log event, is included in what is signed.
    """
    approval = lifts.Lift(
        key_id=params["key_id"],
        freeze_id=params["freeze_id"],
        agent_id=agent_id,
        reason=params["reason"],
        created=times.format_time(times.now()),
        log_head=Head(**head),
    )
    return approval.sign(signing_key)
