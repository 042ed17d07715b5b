# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover a key on its owner's host from the approvals of m different agents of one recovery group.

Every approval is verified with the signing certificate that the *record* names, for this recovery request, this key and
this agent. Every share is verified against the record's digests. An invalid approval or share is reported and does not
count. The decrypted key is compared with the key ID, which cannot be forged: a false record or sealed key can waste
time, but cannot yield a wrong key.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from ..._base.errors import (
    AlgorithmUnavailable,
    ApprovalMismatch,
    FileNotAllowed,
    FormatError,
    KeyopsError,
    KeyUnreadable,
    OpenError,
    QuorumNotReached,
    RecoveryError,
    WrongKeyRecovered,
)
from ..._base.formats import canonical
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._base.model import PrivateKey
from ..._base.remedies import COLLECT_REPLIES, Remedy, offer
from ..._pki.disks import locations
from ..._pki.keys import file as key_file
from ..._pki.statements import approval_statement as approvals
from ..._pki.statements.quorum import Tally, count_votes
from ..._pki.statements.request_statement import RecoveryRequest
from ..sealing import cms_open, open_key, share_text
from ..sealing.sealed_keys import Share
from .revisions import check_share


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
class RecoveryInputs:
    """Everything that is needed to recover one key for one recovery request.

    Attributes:
        request: The recovery request, verified against its ID.
        ephemeral_key: The ephemeral private key that this host generated for the request, as a cryptography object.
        records: The key's valid revisions.
        sealed_keys: The DER sealed keys, by digest.
        approvals: The signed approvals by agent ID, oldest first.
        layer_contents: The content of the approvals' post-quantum layers, by digest.
        verify_in_token: For a key that is recovered into a token, a function that raises RecoveryError unless the
            wrapped key is the requested one.
    """

    request_id: str
    request: RecoveryRequest
    key_id: str
    ephemeral_key: object = field(repr=False)
    records: tuple[Record, ...] = ()
    sealed_keys: dict[str, bytes] = field(default_factory=dict, repr=False)
    approvals: dict[str, list[bytes]] = field(default_factory=dict, repr=False)
    layer_contents: dict[str, bytes] = field(default_factory=dict, repr=False)
    verify_in_token: Callable[[WrappedRecoveredKey, Record], None] | None = field(default=None, repr=False)


@dataclass(frozen=True)
class WrappedRecoveredKey:
    """The decrypted content of a sealed key from a token: a private key that stays wrapped until it is in a token.

    Attributes:
        wrapping: The name of the wrapping mechanism (_custody/sealing/wrapped_key.py).
        blob: The private key, wrapped with its session key.
        session_keys: Each agent's name, with the session key that they encrypted to the token's ephemeral key.
    """

    wrapping: str
    blob: bytes = field(repr=False)
    session_keys: tuple[tuple[str, bytes], ...] = field(repr=False)


@dataclass(frozen=True)
class RecoveredKey:
    """A recovered key.

    Attributes:
        key: The private key, verified to have the requested key ID; None if the key is in ``wrapped``.
        record: The revision that the key was recovered from.
        group: The name of the recovery group that approved.
        agents: The names of the agents whose shares were used, as the record has them.
        agent_ids: The IDs of these agents, in the same order.
        problems: A message for each approval or revision that did not count.
        wrapped: A key from a token that is recovered into a token. ``RecoveryInputs.verify_in_token`` has verified it.
    """

    key: PrivateKey | None = field(repr=False)
    record: Record
    group: str
    agents: tuple[str, ...]
    problems: tuple[str, ...]
    wrapped: WrappedRecoveredKey | None = field(default=None, repr=False)
    agent_ids: tuple[str, ...] = ()


def recover_with_quorum(case: RecoveryInputs) -> RecoveredKey:
    """Decrypt an archived key with the secret shares in the recovery agents' approvals, and return it.

    The newest revision of its archive record in which a recovery group has a quorum of valid approvals is used.

    Raises:
        QuorumNotReached: No group of any revision has enough valid approvals. The message lists who has approved and
            who still could.
        ShareMismatch: No group has a quorum, and a share is invalid.
        WrongKeyRecovered: A quorum's shares decrypted something, but never this key.
    """
    problems: list[KeyopsError] = []
    # By group name, for the revision that is nearest to a quorum: how many approvals are missing, and whose.
    fewest_needed: dict[str, int] = {}
    explanations: dict[str, str] = {}
    has_unusable_approval = False

    records = [record for record in case.records if record.key_owner == case.request.key_owner]
    records.sort(key=lambda record: -record.number)
    for record in records:
        for group in record.groups:
            tally = _count_approvals(case, record, group, problems)
            votes: list[_Vote] = list(tally.votes.values())
            if not tally.has_quorum:
                needed = group.threshold - len(votes)
                if group.name not in fewest_needed or (votes and needed < fewest_needed[group.name]):
                    fewest_needed[group.name] = needed
                    explanations[group.name] = _describe_missing_approvals(group, votes)
                if record is records[0]:
                    has_unusable_approval |= any(agent.agent_id in case.approvals for agent in tally.awaited)
                continue
            try:
                return _decrypt_sealed_key(case, record, group, votes, problems)
            except AlgorithmUnavailable:  # the archive and the approvals are not at fault
                raise
            except (RecoveryError, FormatError, KeyUnreadable) as error:
                problems.append(error)
    raise _build_recovery_error(case, problems, list(explanations.values()), has_unusable_approval)


def _count_approvals(case: RecoveryInputs, record: Record, group: RecordedGroup, problems: list[KeyopsError]) -> Tally:
    """Count a recovery group's approvals of a recovery request that carry a valid secret share for this archive record.

    The errors of invalid approvals are added to ``problems``.
    """

    def report(agent: RecordedAgent, error: KeyopsError) -> None:
        """Add the error in a recovery agent's approval to the list of problems, prefixed with the agent's name."""
        problems.append(type(error)(f"approval of agent {agent.name!r}: {error.cause}", error.remedy))

    def accept(agent: RecordedAgent, approval: approvals.Approval) -> _Vote | None:
        """Return a recovery agent's vote, with the secret share decrypted from their approval.

        If the approval has no valid share for this archive record and recovery group, report any error and return None.
        """
        failures: list[KeyopsError] = []
        for layered in approval.shares:
            try:
                released = _replace_post_quantum_layer(layered, case.layer_contents)
                if released.group == group.name and released.sealed_key == record.sealed_key:
                    share = _decrypt_released_share(case, record, group, agent, approval, released)
                    if share:
                        return _Vote(agent, share, released.wrapped_key)
            except (RecoveryError, FormatError) as error:
                failures.append(error)
        for failure in failures:
            report(agent, failure)
        return None

    poll = approvals.build_poll(case.request_id, case.request, case.key_id, case.approvals)
    return count_votes(group, poll, accept=accept, report=report)


def _decrypt_released_share(
    case: RecoveryInputs,
    record: Record,
    group: RecordedGroup,
    agent: RecordedAgent,
    approval: approvals.Approval,
    released: approvals.ReleasedShare,
) -> Share | None:
    """Decrypt the secret share in a recovery agent's approval, and verify it against the archive record.

    The share is encrypted to the ephemeral key that this host generated for the recovery request. Return None for a
    share of another revision, from before or after a resharing.
    """
    plaintext = cms_open.decrypt_with_key(released.message, case.ephemeral_key, case.request.one_time_key)
    share = share_text.parse(plaintext)
    if share.share_digests != group.share_digests:
        for revision in case.records:
            if any(share.share_digests == other.share_digests for other in revision.groups):
                return None
    check_share(share, record, group, agent)
    if share.wrapped:
        _check_token_key_approval(case, approval, released)
    return share


def _replace_post_quantum_layer(released: approvals.ReleasedShare, inner: dict[str, bytes]) -> approvals.ReleasedShare:
    """Return a secret share from an agent's approval without any outer, post-quantum (ML-KEM) encryption.

    The controller has already decrypted that layer; ``inner`` has the results by digest.

    Raises:
        OpenError: The controller has not sent the content whose digest the agent signed.
    """
    if not released.message_digest:
        return released
    message = _get_layer_content(inner, released.message_digest)
    wrapped_key = _get_layer_content(inner, released.wrapped_key_digest)
    return replace(released, message=message, wrapped_key=wrapped_key)


def _get_layer_content(contents: dict[str, bytes], digest: str) -> bytes:
    """Return ``contents[digest]``: a message whose outer ML-KEM encryption the controller has already removed.

    Raise OpenError if it is missing or does not hash to ``digest``. An empty ``digest`` means that no message is
    expected, and is not checked.
    """
    content = contents.get(digest, b"")
    if digest and canonical.hash_bytes(content) != digest:
        raise OpenError(
            "its post-quantum layer was not decrypted: run again on a controller with cryptography 48 or later"
        )
    return content


def _check_token_key_approval(
    case: RecoveryInputs, approval: approvals.Approval, released: approvals.ReleasedShare
) -> None:
    """Raise unless a recovery agent's approval suffices for a key that was archived from a PKCS#11 token.

    It must explicitly allow recovery to a file if that is requested, and include the session key that wraps the key.
    """
    if not case.request.is_for_token(case.key_id) and not approval.allow_file:
        raise FileNotAllowed("the key is from a token, and the agent has not allowed recovery to a file")
    if not released.wrapped_key:
        raise ApprovalMismatch("the agent has released no session key for a key from a token")


def _decrypt_sealed_key(
    case: RecoveryInputs, record: Record, group: RecordedGroup, votes: list[_Vote], problems: list[KeyopsError]
) -> RecoveredKey:
    """Combine a quorum's secret shares, decrypt the archived key with them, and verify that it is the requested key.

    ``problems`` are earlier errors that did not prevent the recovery; their messages are included in the result.
    """
    sealed_key = case.sealed_keys.get(record.sealed_key)
    if sealed_key is None:
        raise WrongKeyRecovered(f"the sealed key that record {record.number} refers to is missing from the vault")
    quorum = votes[: group.threshold]
    content = open_key.combine_and_decrypt(sealed_key, record.sealed_key, [vote.share for vote in quorum])

    session_keys = tuple((vote.agent.name, vote.session_key) for vote in quorum)
    agent_names = tuple(vote.agent.name for vote in quorum)
    agent_ids = tuple(vote.agent.agent_id for vote in quorum)
    messages = tuple(str(error) for error in problems)

    if record.wrapping and case.verify_in_token:
        wrapped = WrappedRecoveredKey(record.wrapping, content, session_keys)
        case.verify_in_token(wrapped, record)
        return RecoveredKey(None, record, group.name, agent_names, messages, wrapped, agent_ids)

    if record.wrapping:
        content = _unwrap_for_file(case, record.wrapping, content, session_keys)
    key = _load_and_validate(content, record)
    if key.facts.key_id != case.key_id:
        raise WrongKeyRecovered(
            f"record {record.number} is invalid: it decrypts to the key {key.facts.key_id}, not to {case.key_id}"
        )
    return RecoveredKey(key, record, group.name, agent_names, messages, agent_ids=agent_ids)


def _load_and_validate(content: bytes, record: Record) -> PrivateKey:
    """Return a decrypted key, after proving that its key ID follows from its secret."""
    if locations.is_disk(record.place):
        # Imported here, because most keys are not disk keys.
        from ..._pki.disks import disk_key

        carrier = disk_key.load(content)
        if carrier:
            return carrier
    key = key_file.load(content, None)
    key_file.validate_and_load(key)
    return key


def _unwrap_for_file(
    case: RecoveryInputs, wrapping: str, blob: bytes, session_keys: tuple[tuple[str, bytes], ...]
) -> bytes:
    """Unwrap in memory a key that was archived from a token, so that it can be recovered to a file.

    ``session_keys`` has each recovery agent's name and encrypted copy of the wrapping key; the first that works is
    used. ``wrapping`` names the mechanism, and ``blob`` is the wrapped key.
    """
    # Imported here, because hosts whose keys are from files do not need it.
    from ..sealing import wrapped_key_open

    failures: list[str] = []
    for agent, encrypted_key in session_keys:
        try:
            session_key = cms_open.decrypt_with_key(encrypted_key, case.ephemeral_key, case.request.one_time_key)
            return wrapped_key_open.unwrap(session_key, wrapping, blob)
        except FormatError as error:
            failures.append(f"agent {agent!r}: {error}")
    raise OpenError(f"no agent has released the session key of this key: {'; '.join(failures)}")


def _describe_missing_approvals(group: RecordedGroup, votes: list[_Vote]) -> str:
    """Describe which agents of a recovery group have approved, and which have not."""
    approved = [vote.agent.name for vote in votes]
    others = [agent.name for agent in group.agents if agent.name not in approved]
    return (
        f"group {group.name!r} has {len(approved)} of {group.threshold} approvals"
        f" (approved: {', '.join(approved) or 'nobody'}; no valid approval: {', '.join(others) or 'nobody'})"
    )


def _build_recovery_error(
    case: RecoveryInputs, problems: list[KeyopsError], missing_approvals: list[str], has_unusable_approval: bool
) -> KeyopsError:
    """Return the error for a key that cannot be recovered, with all reasons and the remedy in its message.

    ``problems`` are the errors that occurred, and ``missing_approvals`` says which recovery agents have not approved.
    The error has the class of the last problem, or is QuorumNotReached if there is none.
    """
    messages = missing_approvals + [str(error) for error in problems]
    reasons = "; ".join(messages) or "the vault has no record of it for the request's key owner"
    remedy = Remedy(steps=tuple(step for error in problems for step in error.remedy.steps))
    if missing_approvals:
        remedy += offer(COLLECT_REPLIES, "collect_replies") + ". "
    if problems or has_unusable_approval:
        remedy += "Correct the cause, or " if problems else "An approval is older than a change of agents, so "
        remedy += offer("request the key again with another keyops_reason", "request_again") + ". "
    remedy += offer("If the key stays unrecoverable, see the playbook status", "run", playbook="status")
    error_class = type(problems[-1]) if problems else QuorumNotReached
    return error_class(f"key {case.key_id[:16]}... cannot be recovered: {reasons}", remedy)
