# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of share_takeover: accept a departing agent's shares on the successor's machine, with their keys.

1. The handover is signed by an agent whom the record lists: the departing agent or, for a lost one, another agent of
   the group.
2. Each share can be decrypted with the successor's key, and has the digest that the record has published.
3. The successor signs for these shares. Any other share is reported, and stays with the departing agent.
"""

from __future__ import annotations

from .._base import process_pool
from .._base.errors import FormatError, KeyopsError, RecoveryError, ShareMismatch, SignatureInvalid
from .._base.formats import canonical, record
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._custody.membership import handed_shares, new_share_takeover, successions
from .._custody.release import release, revisions
from .._lifecycle.key_access import keys_of_agent
from .._pki.keys.identity import key_id_of_certificate
from .._pki.statements.handover_statement import HandedShare, Handover
from .._pki.statements.successors import NewGroup, Successor
from .._pki.statements.takeover_statement import TakenShare, sign_takeover
from .._protocol import share_takeover as protocol
from .._protocol.share_transfer import IdentifyReply


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Verify the secret shares that were transferred to a new recovery agent, and sign an acknowledgment of them.

    The controller first calls this only to get the agent's ID, in which case nothing else is done.
    """
    with keys_of_agent.open_keys(task.params) as keys:
        if task.step == protocol.IDENTIFY.name:
            return FlowResult(False, [], relay=IdentifyReply(agent_id=keys.agent_id))
        if task.step == protocol.TAKE_OVER_GROUP.name:
            return _take_over_group(task, keys)
        return _take_over(task.read_relay(protocol.TAKE_OVER), keys)


def _take_over_group(
    task: HostTask[protocol.Options], keys: release.AgentKeys
) -> FlowResult[protocol.TakeOverGroupReply, protocol.Row]:
    """Verify an agent's secret shares in a new recovery group, and sign for their receipt."""
    relay = task.read_relay(protocol.TAKE_OVER_GROUP)
    revisions_by_key = {key_id: _read_records(key_id, texts) for key_id, texts in relay["records"].items()}

    # Only the process that has logged in to a token can use it.
    decryption_keys = (task.params["encryption_key"], task.params["wrapping_key"])
    needs_login = any(key and KeyLocation.parse(key).capabilities.unlocked_by == "pin" for key in decryption_keys)
    processes = 1 if needs_login else process_pool.count_processes()
    return new_share_takeover.run(relay, revisions_by_key, keys, processes)


def _take_over(
    relay: protocol.TakeOverRequest, keys: release.AgentKeys
) -> FlowResult[protocol.TakeOverReply, protocol.Row]:
    """Verify the secret shares that this recovery agent inherits from one former agent, and sign for their receipt."""
    revisions_by_key = {key_id: _read_records(key_id, texts) for key_id, texts in relay["records"].items()}
    takeovers = []
    results = []
    for text in relay["handovers"]:
        accepted, problems = _verify_handover(
            canonical.decode_base64(text), relay["predecessor_id"], revisions_by_key, keys
        )
        for share in accepted:
            results.append(_build_row(share, None))
        for share, error in problems:
            results.append(_build_row(share, str(error)))

        if accepted:  # 3
            shares = [TakenShare(share.key_id, share.record, share.group, share.digest) for share in accepted]
            envelope = sign_takeover(keys.agent_id, relay["predecessor_id"], shares, keys.signing_key)
            takeovers.append(canonical.encode_base64(envelope))
    return FlowResult(bool(takeovers), results, relay=protocol.TakeOverReply(takeovers=takeovers))


def _read_records(key_id: str, texts: list[str]) -> dict[int, record.Record]:
    """Decode the revisions of one key's archive record from base64, and return them by revision number."""
    by_number = {}
    for text in texts:
        revision = revisions.read(canonical.decode_base64(text), key_id)
        by_number[revision.number] = revision
    return by_number


def _verify_handover(
    envelope: bytes, predecessor_id: str, revisions_by_key: dict[str, dict[int, record.Record]], keys: release.AgentKeys
) -> tuple[list[HandedShare], list[tuple[HandedShare, KeyopsError]]]:
    """Verify the secret shares in one signed transfer from the recovery agent ``predecessor_id`` to this agent.

    Return the valid shares, and the rejected ones with their errors.
    """
    accepted: list[HandedShare] = []
    problems: list[tuple[HandedShare, KeyopsError]] = []
    handover = Handover.read_unverified(envelope)
    if isinstance(handover.successor, NewGroup):
        return accepted, problems

    for share in handover.shares:
        try:
            revision, group, departing = _get_departing_entry(share, predecessor_id, revisions_by_key)
            _require_signed(envelope, group)  # 1
            _require_own_identity(handover.successor, keys)
            handed_shares.verify_share(share, revision, departing, keys, handover.successor)  # 2
            accepted.append(share)
        except (RecoveryError, FormatError) as error:
            problems.append((share, error))
    return accepted, problems


def _get_departing_entry(
    share: HandedShare, departing_id: str, revisions_by_key: dict[str, dict[int, record.Record]]
) -> tuple[record.Record, record.RecordedGroup, record.RecordedAgent]:
    """Return the archive record and recovery group of a transferred secret share, and the departing agent's entry.

    Raise ShareMismatch if no record has that agent in that group.
    """
    revision = revisions_by_key.get(share.key_id, {}).get(share.record)
    if revision is not None:
        for group in revision.groups:
            for agent in group.agents:
                if group.name == share.group and agent.agent_id == departing_id:
                    return revision, group, agent
    raise ShareMismatch("the vault has no such revision with the leaving agent in that group")


def _require_signed(envelope: bytes, group: record.RecordedGroup) -> None:
    """Raise SignatureInvalid unless an agent of the recovery group signed this transfer of secret shares."""
    if not any(successions.verify_handover_header(envelope, agent.signing_certificate) for agent in group.agents):
        raise SignatureInvalid("no agent of the group has signed this handover")


def _require_own_identity(successor: Successor, keys: release.AgentKeys) -> None:
    """Raise ShareMismatch unless the addressee of transferred secret shares is the agent who owns ``keys``.

    The name, the encryption key and the signing key must all match.
    """
    named_identity = (successor.name, successor.agent_id, key_id_of_certificate(successor.signing_certificate))
    if named_identity != (keys.name, keys.agent_id, keys.signer_id):
        raise ShareMismatch(f"the handover is for the agent {successor.name!r} with other keys than these")


def _build_row(share: HandedShare, problem: str | None) -> protocol.Row:
    """Return the entry of the step's ``results`` for a transferred secret share, which is accepted or rejected.

    ``problem`` is the reason for a rejection, or None.
    """
    return protocol.Row(
        key_id=share.key_id, record=share.record, group=share.group, changed=problem is None, problem=problem
    )
