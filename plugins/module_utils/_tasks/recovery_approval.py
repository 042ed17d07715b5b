# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Approve a request: on the agent's own machine, with the agent's own keys.

The steps, in this order; each raises and nothing is signed:

1. The request's ID is recomputed from what the vault gave, and must be the one that the agent got out of band.
2. The requester's signature over it verifies, and it is within its time.
3. The request's key owner is the one that the agent expects.
4. The requester is not this agent.
5. No requested key is frozen.
6. For each requested key, each revision: record, request and the agent's own opened share agree; else it is left out.
   A key from a token: its session key must be proven by the share, and a file as its target be allowed. A key of which
   this agent can release nothing is reported, and stops no other: earlier keys may have had other agents.
7. The share is encrypted to the request's one-time key, and gets a post-quantum layer if the request has an ML-KEM
   key. The approval is signed for this request, key and agent.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AgentUnknown,
    FormatError,
    FrozenRefused,
    KeyopsError,
    MissingLibrary,
    RecoveryError,
    RequestMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, names, record, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.owners import suggest_alike
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import keys_of_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import recovery_approval as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import (
    KeyLocation,
    LogHead,
    RelayedKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release, revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import approval_statement as approvals
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement as requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest


@dataclass(frozen=True)
class _Released:
    """The shares that the agent releases for one key.

    Attributes:
        records: The revisions that the shares belong to.
        problems: The reasons why other revisions were skipped.
    """

    shares: list[approvals.ReleasedShare] = field(repr=False)
    records: list[record.Record]
    problems: list[KeyopsError]


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.ApproveReply, protocol.Row]:
    """See the module's docstring."""
    with keys_of_agent.opened(task.params) as keys:
        return _approve(task, keys)


def _approve(
    task: HostTask[protocol.Options], keys: release.AgentKeys
) -> FlowResult[protocol.ApproveReply, protocol.Row]:
    request_id = task.params["request_id"]
    relay = task.read_relay(protocol.APPROVE)
    request = _verify_request(task.params, relay, keys)
    released_keys, refused = _release_each(relay["keys"], keys, request)
    request, warnings = _require_library(request)

    signed: dict[str, protocol.SignedApproval] = {}
    rows: list[protocol.Row] = []
    for key_id, released in released_keys.items():
        is_new = not _has_approved(relay["keys"][key_id], request_id, key_id, keys, released.shares)
        if is_new:
            layered_shares = release.add_layers(released.shares, request)
            envelope = _sign(request_id, key_id, keys, layered_shares, relay["head"])
            signed[key_id] = {"agent_id": keys.agent_id, "envelope": canonical.encode(envelope)}
        facts = _make_row(key_id, keys, released.shares, released.problems, changed=is_new)
        rows.append({**facts, **_describe_key(released.records, request, key_id)})

    unreleased = []
    for key_id, error in refused.items():
        facts = _make_row(key_id, keys, [], [error], changed=False)
        rows.append({**facts, **_describe_key([], request, key_id)})
        warnings.append(f"not approved: {error}")
        if _is_own(relay["keys"], key_id, keys):
            unreleased.append(str(error))
    rows.sort(key=lambda row: str(row["key_id"]))

    extra: protocol.ReturnValues = {
        "request_id": request_id,
        "key_owner": request.key_owner,
        "reason": request.reason,
        "host": request.host,
        "requester": requests.describe_requester(request.requester_certificate),
        "unreleased": unreleased,
    }
    return FlowResult(bool(signed), rows, relay=protocol.ApproveReply(approvals=signed), warnings=warnings, extra=extra)


def _require_library(request: RecoveryRequest) -> tuple[RecoveryRequest, list[str]]:
    """The request; without its ML-KEM key, and with a warning, where this machine's library does not know that."""
    if not request.post_quantum_key:
        return request, []
    # Imported here, because many recovery requests have no such key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

    try:
        post_quantum_keys.import_library()
    except MissingLibrary as error:
        return replace(request, post_quantum_key=b""), [f"approved without the post-quantum layer: {error}"]
    return request, []


def _verify_request(
    params: protocol.Options, relay: protocol.ApproveRequest, keys: release.AgentKeys
) -> RecoveryRequest:
    request = requests.verify(canonical.decode(relay["envelope"]), params["request_id"])  # 1, 2
    requests.require_open(request, times.now())  # 2
    if request.key_owner != params["expected_owner"]:  # 3
        raise RequestMismatch(
            f"the recovery request is for the keys of {request.key_owner!r}, but expected_owner is "
            f"{params['expected_owner']!r}{suggest_alike(params['expected_owner'], [request.key_owner])}"
        )
    release.require_other_requester(request, keys)  # 4
    return request


def _release_each(
    relayed: dict[str, RelayedKey], keys: release.AgentKeys, request: RecoveryRequest
) -> tuple[dict[str, _Released], dict[str, KeyopsError]]:
    """By key ID what is released, and why nothing is.

    Raises:
        FrozenRefused: a key is frozen; then nothing is released.
        RecoveryError, FormatError: the gravest of all, when there is nothing to release at all.
    """
    released: dict[str, _Released] = {}
    refused: dict[str, KeyopsError] = {}
    for key_id in request.key_ids:
        try:
            released[key_id] = _release(key_id, relayed.get(key_id), keys, request)
        except (RecoveryError, FormatError) as error:
            refused[key_id] = error
    if not released:
        raise _choose_gravest(list(refused.values()))
    return released, refused


def _release(key_id: str, relayed: RelayedKey | None, keys: release.AgentKeys, request: RecoveryRequest) -> _Released:
    if relayed is None or not relayed["records"]:
        raise RecoveryError(f"the vault has no record of key {key_id}: it was never archived there")
    if relayed["frozen"]:  # 5
        raise FrozenRefused(f"key {key_id[:16]}... is frozen: {relayed['frozen']}")

    records, parse_problems = _read_records(relayed["records"], key_id)
    messages = {digest: canonical.decode(text) for digest, text in relayed["shares"].items()}
    shares, valid_records, release_problems = release.release_all(records, messages, keys, request)  # 6
    problems = parse_problems + release_problems
    if not shares:
        raise _combine(problems, key_id)
    return _Released(shares, valid_records, problems)


def _read_records(encoded_records: list[str], key_id: str) -> tuple[list[record.Record], list[KeyopsError]]:
    records: list[record.Record] = []
    problems: list[KeyopsError] = []
    for text in encoded_records:
        try:
            records.append(revisions.read(canonical.decode(text), key_id))
        except FormatError as error:
            problems.append(error)
    return records, problems


def _is_own(relayed: dict[str, RelayedKey], key_id: str, keys: release.AgentKeys) -> bool:
    """Whether a record of the key has this agent."""
    if key_id not in relayed:
        return False
    records, _problems = _read_records(relayed[key_id].get("records", []), key_id)
    for revision in records:
        for group in revision.groups:
            if any(agent.agent_id == keys.agent_id for agent in group.agents):
                return True
    return False


def _combine(problems: list[KeyopsError], key_id: str) -> KeyopsError:
    """The error to report: that the agent is not named only if nothing worse was found."""
    reasons = "; ".join(str(error) for error in problems)
    error_class = type(_choose_gravest(problems))
    return error_class(f"no share of key {key_id[:16]}... can be released: {reasons}")


def _choose_gravest(problems: list[KeyopsError]) -> KeyopsError:
    for error in reversed(problems):
        if not isinstance(error, AgentUnknown):
            return error
    return problems[-1]


def _has_approved(
    relayed: RelayedKey, request_id: str, key_id: str, keys: release.AgentKeys, shares: list[approvals.ReleasedShare]
) -> bool:
    """Whether this agent's newest approval in the vault verifies and releases the same shares already."""
    stored_approvals = relayed["approvals"].get(keys.agent_id, [])
    if not stored_approvals:
        return False
    try:
        envelope = canonical.decode(stored_approvals[-1])
        approval = approvals.Approval.verify(
            envelope, keys.signing_key.public_key(), request_id=request_id, key_id=key_id, agent_id=keys.agent_id
        )
    except (FormatError, RecoveryError):
        return False  # a valid approval will be stored under the next number

    stored_shares = sorted(_list_released(share) for share in approval.shares)
    desired_shares = sorted(_list_released(share) for share in shares)
    if stored_shares != desired_shares:
        return False
    return approval.allow_file or not _allows_file(keys, shares)


def _allows_file(keys: release.AgentKeys, shares: list[approvals.ReleasedShare]) -> bool:
    """What the approval says of a file: nothing, where no key is from a token."""
    return keys.allow_file and any(share.wrapped_key for share in shares)


def _list_released(share: approvals.ReleasedShare) -> tuple[str, str, bool]:
    return share.group, share.sealed_key, bool(share.wrapped_key)


def _sign(
    request_id: str, key_id: str, keys: release.AgentKeys, shares: list[approvals.ReleasedShare], head: LogHead
) -> bytes:
    approval = approvals.Approval(
        request_id=request_id,
        key_id=key_id,
        agent_id=keys.agent_id,
        created=times.write_time(times.now()),
        log_head=Head(**head),
        shares=tuple(shares),
        allow_file=_allows_file(keys, shares),
    )
    return approval.sign(keys.signing_key)  # 7


def _describe_key(records: list[record.Record], request: RecoveryRequest, key_id: str) -> protocol.KeyDescription:
    """What the key is for, where it was, from the revisions whose shares are released, and where it is to go.

    The share vouches for the usage. Nothing vouches for the place: it is made fit to be shown, and no more.
    """
    locations = []
    for revision in records:
        location = KeyLocation(host=names.show(revision.host), place=names.show(revision.place))
        if location not in locations:
            locations.append(location)
    return {
        "usages": sorted({revision.usage for revision in records}),
        "places": locations,
        "target": names.show(request.place_of(key_id)) or None,
    }


def _make_row(
    key_id: str,
    keys: release.AgentKeys,
    shares: list[approvals.ReleasedShare],
    problems: list[KeyopsError],
    changed: bool,
) -> protocol.ApprovalFacts:
    return {
        "key_id": key_id,
        "agent": keys.name,
        "agent_id": keys.agent_id,
        "changed": changed,
        "groups": sorted({share.group for share in shares}),
        "problems": [str(error) for error in problems],
    }
