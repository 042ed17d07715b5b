# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Opening on the owner's host: m approvals of different agents of one group give the key back.

Every approval is verified with the signing certificate that the *record* names, for this request, this key and this
agent; every share against the record's digests. A bad approval or share is named and does not count. What was opened
is compared with the key ID, which nobody can forge: a false record or a false sealed key can waste time and gives no
wrong key.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    ApprovalMismatch,
    FileNotAllowed,
    FormatError,
    KeyopsError,
    KeyUnreadable,
    OpenError,
    QuorumNotReached,
    RecoveryError,
    ShareMismatch,
    WrongKeyRecovered,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import cms_open, open_key, share_text
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import approval_statement as approvals
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Tally, count_votes
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest


@dataclass(frozen=True)
class _Vote:
    """A valid approval, with its decrypted share.

    Attributes:
        session_key: The encrypted session key that the agent released; empty unless the key is from a token.
    """

    agent: RecordedAgent
    share: Share = field(repr=False)
    session_key: bytes = field(repr=False)


@dataclass(frozen=True)
class Case:
    """Everything about one key that the vault gave, for one request.

    Attributes:
        request: verified against its ID.
        one_time_key: cryptography private key object, made for this request on this host.
        records: revisions that parse, of this key.
        sealed_keys: DER by digest.
        approvals: per agent ID the envelopes, oldest first.
        inner: what is inside the post-quantum layers of the approvals, by its digest.
        prove: for a key that goes into a token: raises RecoveryError unless what is given to it is this key.
    """

    request_id: str
    request: RecoveryRequest
    key_id: str
    one_time_key: object = field(repr=False)
    records: tuple[Record, ...] = ()
    sealed_keys: dict[str, bytes] = field(default_factory=dict, repr=False)
    approvals: dict[str, list[bytes]] = field(default_factory=dict, repr=False)
    inner: dict[str, bytes] = field(default_factory=dict, repr=False)
    prove: Callable[[Wrapped, Record], None] | None = field(default=None, repr=False)


@dataclass(frozen=True)
class Wrapped:
    """A key from a token as it came out of its sealed key: still wrapped, for another token.

    Attributes:
        wrapping: how (_sealing/wrapped_key.py).
        blob: the private key under its session key.
        session_keys: name of the agent, and the session key as it released it, for the request's key in the token.
    """

    wrapping: str
    blob: bytes = field(repr=False)
    session_keys: tuple[tuple[str, bytes], ...] = field(repr=False)


@dataclass(frozen=True)
class Opened:
    """A recovered key.

    Attributes:
        key: proven to have the key ID that was asked for; None for ``wrapped``.
        record: the revision that it came from.
        group: the group that gave it back.
        agents: names of the agents whose shares were used, as the record has them.
        agent_ids: their IDs, in the same order.
        problems: approvals and revisions that did not count, and why.
        wrapped: a key from a token that goes into a token; ``Case.prove`` has seen it to be the right one.
    """

    key: PrivateKey | None = field(repr=False)
    record: Record
    group: str
    agents: tuple[str, ...]
    problems: tuple[str, ...]
    wrapped: Wrapped | None = field(default=None, repr=False)
    agent_ids: tuple[str, ...] = ()


def open_with_quorum(case: Case) -> Opened:
    """The key, from whichever revision and group has a quorum, newest revision first.

    Raises:
        QuorumNotReached: when no group of any revision has m valid approvals; says who has approved and who could.
        ShareMismatch: the same, when a share that would have completed a quorum is bad.
        WrongKeyRecovered: when a quorum opened something, and it never was this key.
    """
    problems: list[KeyopsError] = []
    # By group name, for the revision that is nearest to a quorum: how many approvals are missing, and whose.
    fewest_needed: dict[str, int] = {}
    explanations: dict[str, str] = {}

    for record in sorted(case.records, key=lambda revision: -revision.number):
        if record.key_owner != case.request.key_owner:
            problems.append(ShareMismatch(f"record {record.number} names a different key owner than the request"))
            continue
        for group in record.groups:
            tally = _count_approvals(case, record, group, problems)
            votes: list[_Vote] = list(tally.votes.values())
            if not tally.has_quorum:
                needed = group.threshold - len(votes)
                if group.name not in fewest_needed or needed < fewest_needed[group.name]:
                    fewest_needed[group.name] = needed
                    explanations[group.name] = _explain_missing(group, votes)
                continue
            try:
                return _open(case, record, group, votes, problems)
            except (RecoveryError, FormatError, KeyUnreadable) as error:
                problems.append(error)
    raise _choose_failure(case, problems, list(explanations.values()))


def _count_approvals(case: Case, record: Record, group: RecordedGroup, problems: list[KeyopsError]) -> Tally:
    """An approval is a vote only with a share that the record names."""

    def report(agent: RecordedAgent, error: KeyopsError) -> None:
        problems.append(type(error)(f"approval of agent {agent.name!r}: {error}"))

    def accept(agent: RecordedAgent, approval: approvals.Approval) -> _Vote | None:
        failures: list[KeyopsError] = []
        for layered in approval.shares:
            try:
                released = _take_inner(layered, case.inner)
                if released.group == group.name and released.sealed_key == record.sealed_key:
                    share = _open_released(case, record, group, agent, approval, released)
                    return _Vote(agent, share, released.wrapped_key)
            except (RecoveryError, FormatError) as error:  # after a resharing, another share may still match
                failures.append(error)
        for failure in failures:
            report(agent, failure)
        return None

    poll = approvals.make_poll(case.request_id, case.request, case.key_id, case.approvals)
    return count_votes(group, poll, accept=accept, report=report)


def _open_released(
    case: Case,
    record: Record,
    group: RecordedGroup,
    agent: RecordedAgent,
    approval: approvals.Approval,
    released: approvals.ReleasedShare,
) -> Share:
    """The share of this agent in this group, as the record has it."""
    plaintext = cms_open.open_with_key(released.message, case.one_time_key, case.request.one_time_key)
    share = share_text.parse(plaintext)
    check_share(share, record, group, agent)
    if share.wrapped:
        _check_target(case, approval, released)
    return share


def _take_inner(released: approvals.ReleasedShare, inner: dict[str, bytes]) -> approvals.ReleasedShare:
    """The released share without its post-quantum layer, which the controller has taken off.

    Raises:
        OpenError: the controller has not brought what the agent signed for.
    """
    if not released.message_digest:
        return released
    message = _get_layer_content(inner, released.message_digest)
    wrapped_key = _get_layer_content(inner, released.wrapped_key_digest)
    return replace(released, message=message, wrapped_key=wrapped_key)


def _get_layer_content(contents: dict[str, bytes], digest: str) -> bytes:
    """Return the decrypted content of a post-quantum layer, and verify it against ``digest`` unless that is empty."""
    content = contents.get(digest, b"")
    if digest and canonical.hash_bytes(content) != digest:
        raise OpenError(
            "its post-quantum layer was not decrypted: run again on a controller with cryptography 48 or later"
        )
    return content


def _check_target(case: Case, approval: approvals.Approval, released: approvals.ReleasedShare) -> None:
    """Raise unless this agent has released the key from a token for where it is to go."""
    if not case.request.into_token(case.key_id) and not approval.allow_file:
        raise FileNotAllowed("the key is from a token, and the agent has not allowed recovery to a file")
    if not released.wrapped_key:
        raise ApprovalMismatch("the agent has released no session key for a key from a token")


def _open(case: Case, record: Record, group: RecordedGroup, votes: list[_Vote], problems: list[KeyopsError]) -> Opened:
    sealed_key = case.sealed_keys.get(record.sealed_key)
    if sealed_key is None:
        raise WrongKeyRecovered(f"the sealed key that record {record.number} refers to is missing from the vault")
    quorum = votes[: group.threshold]
    content = open_key.combine_and_open(sealed_key, record.sealed_key, [vote.share for vote in quorum])

    session_keys = tuple((vote.agent.name, vote.session_key) for vote in quorum)
    agent_names = tuple(vote.agent.name for vote in quorum)
    agent_ids = tuple(vote.agent.agent_id for vote in quorum)
    messages = tuple(str(error) for error in problems)

    if record.wrapping and case.prove:
        wrapped = Wrapped(record.wrapping, content, session_keys)
        case.prove(wrapped, record)
        return Opened(None, record, group.name, agent_names, messages, wrapped, agent_ids)

    if record.wrapping:
        content = _unwrap(case, record.wrapping, content, session_keys)
    key = key_file.load(content, None)
    key_file.check_fully(key)
    if key.facts.key_id != case.key_id:
        raise WrongKeyRecovered(
            f"record {record.number} is invalid: it decrypts to the key {key.facts.key_id}, not to {case.key_id}"
        )
    return Opened(key, record, group.name, agent_names, messages, agent_ids=agent_ids)


def _unwrap(case: Case, wrapping: str, blob: bytes, session_keys: tuple[tuple[str, bytes], ...]) -> bytes:
    """A key from a token, for a file: with the session key of whichever agent released the right one."""
    # Not at the top: hosts whose keys are from files load nothing of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

    failures: list[str] = []
    for agent, encrypted_key in session_keys:
        try:
            session_key = cms_open.open_with_key(encrypted_key, case.one_time_key, case.request.one_time_key)
            return wrapped_key_open.unwrap(session_key, wrapping, blob)
        except FormatError as error:
            failures.append(f"agent {agent!r}: {error}")
    raise OpenError(f"no agent has released the session key of this key: {'; '.join(failures)}")


def _explain_missing(group: RecordedGroup, votes: list[_Vote]) -> str:
    approved = [vote.agent.name for vote in votes]
    others = [agent.name for agent in group.agents if agent.name not in approved]
    return (
        f"group {group.name!r} has {len(approved)} of {group.threshold} approvals"
        f" (approved: {', '.join(approved) or 'nobody'}; no valid approval: {', '.join(others) or 'nobody'})"
    )


def _choose_failure(case: Case, problems: list[KeyopsError], missing_approvals: list[str]) -> KeyopsError:
    messages = missing_approvals + [str(error) for error in problems]
    reasons = "; ".join(messages) or "the vault has no record of it"
    message = f"key {case.key_id[:16]}... cannot be recovered: {reasons}"
    if problems:
        error_class = type(problems[-1])
        return error_class(message)
    if missing_approvals:
        message += ". If replies are in the inbox, store them with the playbook agents"
    return QuorumNotReached(message)
