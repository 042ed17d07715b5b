# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of recovery_approval: approve a recovery request on the agent's own machine, with the agent's keys.

The steps run in this order. If one of them raises, nothing is signed.

1. The request's ID is recomputed from the vault's copy, and must be the one that the agent received out of band.
2. The requester's signature verifies, and the request has not expired.
3. The request's key owner is the one that the agent expects.
4. The requester is not this agent.
5. No requested key is frozen.
6. For each revision of each requested key, the record, the request and the agent's decrypted share agree; otherwise the
   revision is skipped. For a key from a token, the share must prove its session key, and the agent must allow a file if
   that is the target. A key of which this agent can release no share is reported, and does not stop the others, because
   earlier keys may have had other agents.
7. The share is encrypted to the request's ephemeral key, and gets a post-quantum layer if the request has an ML-KEM
   key. No share of an ML-KEM key is released without it. The approval is signed for this request, key and agent.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from .._base import messages, remedies
from .._base.errors import (
    AgentUnknown,
    FormatError,
    FrozenRefused,
    KeyopsError,
    MissingLibrary,
    PostQuantumLayerRefused,
    RecoveryError,
    RequestMismatch,
)
from .._base.formats import canonical, names, record, times
from .._base.formats.owners import suggest_similar_name
from .._base.host_task import FlowResult, HostTask
from .._base.messages import Message
from .._base.remedies import Remedy
from .._custody.release import release, revisions
from .._custody.sealing import layer_requirement
from .._lifecycle.key_access import keys_of_agent
from .._pki.statements import approval_statement as approvals
from .._pki.statements import request_statement as requests
from .._pki.statements.codec import Head
from .._pki.statements.request_statement import RecoveryRequest
from .._protocol import recovery_approval as protocol
from .._protocol.approvals import KeyLocation, RelayedKey
from .._protocol.common import LogHead


@dataclass(frozen=True)
class _KeyRelease:
    """The shares that the agent releases for one key.

    Attributes:
        records: The revisions that the shares belong to.
        problems: The reasons why other revisions were skipped.
    """

    shares: list[approvals.ReleasedShare] = field(repr=False)
    records: list[record.Record]
    problems: list[KeyopsError]


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.ApproveReply, protocol.Row]:
    """Load a recovery agent's keys, verify a recovery request, and sign an approval for each requested key."""
    with keys_of_agent.open_keys(task.params) as keys:
        return _approve(task, keys)


def _approve(
    task: HostTask[protocol.Options], keys: release.AgentKeys
) -> FlowResult[protocol.ApproveReply, protocol.Row]:
    """Verify a recovery request, and sign an approval for each requested key of which this agent has a secret share.

    Keys that the agent has already approved are not signed again.
    """
    request_id = task.params["request_id"]
    relay = task.read_relay(protocol.APPROVE)
    request = _verify_request(task.params, relay, keys)
    released_keys, refused = _release_requested_keys(relay["keys"], keys, request)
    request = _drop_unsupported_post_quantum_key(request)

    signed: dict[str, protocol.SignedApproval] = {}
    rows: list[protocol.Row] = []
    for key_id, released in released_keys.items():
        is_new = not _has_approved(relay["keys"][key_id], request_id, key_id, keys, released.shares)
        if is_new:
            layered_shares = release.add_post_quantum_layers(released.shares, request)
            envelope = _sign_approval(request_id, key_id, keys, layered_shares, relay["head"])
            signed[key_id] = {"agent_id": keys.agent_id, "envelope": canonical.encode_base64(envelope)}
        facts = _describe_approval(key_id, keys, released.shares, released.problems, changed=is_new)
        rows.append({**facts, **_describe_key(released.records, request, key_id)})

    unreleased = []
    for key_id, error in refused.items():
        facts = _describe_approval(key_id, keys, [], [error], changed=False)
        rows.append({**facts, **_describe_key([], request, key_id)})
        cause = f"not approved: {error.cause}"
        if _is_agent_of_key(relay["keys"], key_id, keys):
            unreleased.append(str(error))
            messages.report(Message("share-not-released", cause, error.remedy, key_id=key_id))
        else:
            messages.report(Message("key-has-other-agents", cause, error.remedy, key_id=key_id))
    rows.sort(key=lambda row: str(row["key_id"]))

    extra: protocol.ReturnValues = {
        "request_id": request_id,
        "key_owner": request.key_owner,
        "reason": request.reason,
        "host": request.host,
        "requester": requests.describe_requester(request.requester_certificate),
        "unreleased": unreleased,
    }
    return FlowResult(bool(signed), rows, relay=protocol.ApproveReply(approvals=signed), extra=extra)


def _drop_unsupported_post_quantum_key(request: RecoveryRequest) -> RecoveryRequest:
    """Return the recovery request, without its ML-KEM key if this machine does not support ML-KEM."""
    if not request.post_quantum_key:
        return request
    # Imported here, because many recovery requests have no such key.
    from .._custody.sealing import post_quantum_keys

    try:
        post_quantum_keys.import_library()
    except MissingLibrary as error:
        cause = f"approved without the post-quantum layer: {error.cause}"
        messages.report(Message("approval-without-layer", cause, error.remedy))
        return replace(request, post_quantum_key=b"")
    return request


def _verify_request(
    params: protocol.Options, relay: protocol.ApproveRequest, keys: release.AgentKeys
) -> RecoveryRequest:
    """Check the recovery request's ID, signature, expiry, key owner and requester, and return the request."""
    request = requests.verify(canonical.decode_base64(relay["envelope"]), params["request_id"])  # 1, 2
    requests.require_current(request, times.now())  # 2
    if request.key_owner != params["expected_owner"]:  # 3
        raise RequestMismatch(
            f"the recovery request is for the keys of {request.key_owner!r}, but expected_owner is "
            f"{params['expected_owner']!r}{suggest_similar_name(params['expected_owner'], [request.key_owner])}"
        )
    release.require_other_requester(request, keys)  # 4
    return request


def _release_requested_keys(
    relayed: dict[str, RelayedKey], keys: release.AgentKeys, request: RecoveryRequest
) -> tuple[dict[str, _KeyRelease], dict[str, KeyopsError]]:
    """Re-encrypt a recovery agent's secret shares of each requested key to the recovery request's ephemeral key.

    ``relayed`` has each key's archive records and encrypted shares, and ``keys`` the agent's own private keys.

    Returns:
        The re-encrypted (released) shares, and the errors of the keys without any, both by key ID.

    Raises:
        FrozenRefused: A key's recovery is blocked. No share of any key is released.
        RecoveryError, FormatError: No share of any key can be released. This is the most serious of the errors.
    """
    released: dict[str, _KeyRelease] = {}
    refused: dict[str, KeyopsError] = {}
    for key_id in request.key_ids:
        try:
            released[key_id] = _release_key(key_id, relayed.get(key_id), keys, request)
        except (RecoveryError, FormatError, PostQuantumLayerRefused) as error:
            refused[key_id] = error
    if not released:
        raise _choose_most_serious_error(list(refused.values()))
    return released, refused


def _release_key(
    key_id: str, relayed: RelayedKey | None, keys: release.AgentKeys, request: RecoveryRequest
) -> _KeyRelease:
    """Re-encrypt a recovery agent's secret shares of one key to the recovery request's ephemeral key.

    ``relayed`` has the key's archive records and encrypted shares. Raise an error if the key's recovery is blocked, or
    the agent has no usable share.
    """
    if relayed is None or not relayed["records"]:
        raise RecoveryError(f"the vault has no record of key {key_id}: it was never archived there")
    if relayed["frozen"]:  # 5
        raise FrozenRefused(f"key {key_id[:16]}... is frozen: {relayed['frozen']}")

    records, parse_problems = _parse_records(relayed["records"], key_id)
    if records and layer_requirement.applies_to(records[0]):  # all revisions have the same public key
        layer_requirement.check_approval(records[0], request.post_quantum_key)
    encrypted = {digest: canonical.decode_base64(text) for digest, text in relayed["shares"].items()}
    shares, valid_records, release_problems = release.release_all(records, encrypted, keys, request)  # 6
    problems = parse_problems + release_problems
    if not shares:
        raise _combine_errors(problems, key_id)
    return _KeyRelease(shares, valid_records, problems)


def _parse_records(encoded_records: list[str], key_id: str) -> tuple[list[record.Record], list[KeyopsError]]:
    """Parse a key's base64-encoded archive records, and return the valid ones and an error for each other one."""
    records: list[record.Record] = []
    problems: list[KeyopsError] = []
    for text in encoded_records:
        try:
            records.append(revisions.read(canonical.decode_base64(text), key_id))
        except FormatError as error:
            problems.append(error)
    return records, problems


def _is_agent_of_key(relayed: dict[str, RelayedKey], key_id: str, keys: release.AgentKeys) -> bool:
    """Return whether a valid archive record of the key lists the recovery agent who owns ``keys``."""
    if key_id not in relayed:
        return False
    records, _problems = _parse_records(relayed[key_id].get("records", []), key_id)
    for revision in records:
        for group in revision.groups:
            if any(agent.agent_id == keys.agent_id for agent in group.agents):
                return True
    return False


def _combine_errors(problems: list[KeyopsError], key_id: str) -> KeyopsError:
    """Return one error that lists why a recovery agent can provide no secret share of a key.

    It has the class of the most serious reason.
    """
    reasons = "; ".join(str(error) for error in problems)
    error_class = type(_choose_most_serious_error(problems))
    steps = Remedy(steps=tuple(remedies.list_steps(error.remedy for error in problems)))
    return error_class(f"no share of key {key_id[:16]}... can be released: {reasons}", steps)


def _choose_most_serious_error(problems: list[KeyopsError]) -> KeyopsError:
    """Return the error that best explains why a recovery agent cannot provide a secret share.

    That is the last one other than AgentUnknown (the agent is not listed for the key), or else the last one.
    """
    for error in reversed(problems):
        if not isinstance(error, AgentUnknown):
            return error
    return problems[-1]


def _has_approved(
    relayed: RelayedKey, request_id: str, key_id: str, keys: release.AgentKeys, shares: list[approvals.ReleasedShare]
) -> bool:
    """Return whether a recovery agent has already approved recovering a key, so that no new approval is needed.

    Their newest approval in ``relayed`` (the key's data from the archive) must be valid and provide the same secret
    shares. If the agent now allows recovering a key from a PKCS#11 token into a file, it must allow that too. ``keys``
    has the agent's own keys.
    """
    stored_approvals = relayed["approvals"].get(keys.agent_id, [])
    if not stored_approvals:
        return False
    try:
        envelope = canonical.decode_base64(stored_approvals[-1])
        approval = approvals.Approval.verify(
            envelope, keys.signing_key.public_key(), request_id=request_id, key_id=key_id, agent_id=keys.agent_id
        )
    except (FormatError, RecoveryError):
        return False  # a valid approval will be stored under the next number

    stored_shares = sorted(_identify_share(share) for share in approval.shares)
    desired_shares = sorted(_identify_share(share) for share in shares)
    if stored_shares != desired_shares:
        return False
    return approval.allow_file or not _allows_file(keys, shares)


def _allows_file(keys: release.AgentKeys, shares: list[approvals.ReleasedShare]) -> bool:
    """Return whether the agent allows a key from a PKCS#11 token to be recovered into a file; False for other keys."""
    return keys.allow_file and any(share.wrapped_key for share in shares)


def _identify_share(share: approvals.ReleasedShare) -> tuple[str, str, bool]:
    """Return the values by which to compare the secret shares that a recovery agent provides to recover a key.

    These are the name of the agent's group, the digest of the encrypted private key, and whether the share comes with a
    wrapped symmetric key, as it does for a private key that was archived from a PKCS#11 token.
    """
    return share.group, share.sealed_key, bool(share.wrapped_key)


def _sign_approval(
    request_id: str, key_id: str, keys: release.AgentKeys, shares: list[approvals.ReleasedShare], head: LogHead
) -> bytes:
    """Return a recovery agent's signed approval, which provides these secret shares of one key for one request.

    ``head``, the number and digest of the last log event, is included in what is signed.
    """
    approval = approvals.Approval(
        request_id=request_id,
        key_id=key_id,
        agent_id=keys.agent_id,
        created=times.format_time(times.now()),
        log_head=Head(**head),
        shares=tuple(shares),
        allow_file=_allows_file(keys, shares),
    )
    return approval.sign(keys.signing_key)  # 7


def _describe_key(records: list[record.Record], request: RecoveryRequest, key_id: str) -> protocol.KeyDescription:
    """Describe a key for the recovery agent who approves its recovery: its usages, original locations and destination.

    ``records`` are the archive records for which the agent provides secret shares. The share authenticates the usage.
    The locations are not authenticated, and are only sanitized for display.
    """
    locations = []
    for revision in records:
        location = KeyLocation(host=names.escape_controls(revision.host), place=names.escape_controls(revision.place))
        if location not in locations:
            locations.append(location)
    return {
        "usages": sorted({revision.usage for revision in records}),
        "places": locations,
        "target": names.escape_controls(request.get_destination(key_id)) or None,
    }


def _describe_approval(
    key_id: str,
    keys: release.AgentKeys,
    shares: list[approvals.ReleasedShare],
    problems: list[KeyopsError],
    changed: bool,
) -> protocol.ApprovalFacts:
    """Return the fields of a key's entry in the module's ``results`` that describe this recovery agent's approval."""
    return {
        "key_id": key_id,
        "agent": keys.name,
        "agent_id": keys.agent_id,
        "changed": changed,
        "groups": sorted({share.group for share in shares}),
        "problems": [str(error) for error in problems],
    }
