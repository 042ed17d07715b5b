# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Accept the shares of a resharing as an agent of the new group, on that agent's own machine and with their own keys.

1. The handover is signed by an agent of the old group, and m agents of that group have approved the new group and its
   prover (the new agent who verifies the shares). Otherwise an attacker could have this agent decrypt their current
   shares for a prover of the attacker's choice.
2. Each share can be decrypted, and matches the record in everything but the threshold and the share digests.
3. All other agents release their shares to the prover. The prover verifies that all shares are correct
   (_custody/membership/new_shares.py), and signs for no others.

During step 3 the prover's machine has enough shares to recover these keys, as did the machine that created the shares.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain

from ..._base import process_pool
from ..._base.errors import FormatError, QuorumNotReached, RecoveryError, ShareMismatch, SignatureInvalid
from ..._base.formats import canonical
from ..._base.formats.record import Record, RecordedGroup
from ..._base.host_task import FlowResult
from ..._pki.keys.identity import key_id_of_certificate
from ..._pki.statements import takeover_statement
from ..._pki.statements.handover_statement import HandedShare, Handover
from ..._pki.statements.successors import NewGroup, Successor
from ..._pki.statements.takeover_statement import TakenShare
from ..._protocol.share_takeover import Row, TakeOverGroupReply, TakeOverGroupRequest
from ..release import release
from ..release.revisions import check_share
from ..sealing import layer_requirement, share_text
from ..sealing.sealed_keys import Share
from . import handed_shares, new_shares, released_shares, successions
from .outgoing_shares import OutgoingShares
from .released_shares import ReleasedShares

#: Archive record revisions, by key ID and revision number.
RevisionsByKey = Mapping[str, Mapping[int, Record]]


@dataclass(frozen=True)
class _Outcome:
    """The result for one share: either it was accepted, and possibly released to the prover, or there is a problem."""

    taken: TakenShare | None = None
    to_prover: HandedShare | None = None
    problem: str | None = None


@dataclass(frozen=True)
class _NewShareVerifier:
    """The inputs with which an agent of a new group verifies their shares.

    Attributes:
        handovers: Each signed handover, with its shares.
        released: The shares that other agents have released to this agent as the prover.
        statements: The old agents' approvals of the new group.
    """

    handovers: Sequence[tuple[bytes, tuple[HandedShare, ...]]]
    new_group: NewGroup
    revisions: RevisionsByKey
    released: ReleasedShares
    statements: successions.Statements
    keys: release.AgentKeys

    def verify_at(self, indexes: tuple[int, int]) -> _Outcome:
        """Verify one of this recovery agent's new secret shares, and return it as accepted or with its problem.

        ``indexes`` has the position of the signed message that carries the share, and the share's position in it.
        """
        handover_index, offset = indexes
        envelope, shares = self.handovers[handover_index]
        try:
            return self._verify_share(shares[offset], envelope)
        except (RecoveryError, FormatError) as error:
            return _Outcome(problem=str(error))

    def _verify_share(self, handed: HandedShare, envelope: bytes) -> _Outcome:
        """Verify one new secret share of this recovery agent, and raise an error if a check fails.

        An old agent must have signed ``envelope``, which carries the share, and a quorum must have approved the new
        recovery group. The share must decrypt, and match the archive record. The agent appointed to verify the whole
        set of new shares then does so; any other agent encrypts a copy of their share to that agent.
        """
        revision, old_group = self._get_revision_and_group(handed)
        if not any(
            successions.verify_handover_header(envelope, agent.signing_certificate) for agent in old_group.agents
        ):  # 1
            raise SignatureInvalid("no agent of the group has signed this handover")
        if self.new_group not in successions.list_approved_groups(old_group, self.new_group.agent_id, self.statements):
            raise QuorumNotReached(f"too few agents of the group {old_group.name!r} have approved this new group")

        share = handed_shares.decrypt_share(handed, self.keys, self._get_own_entry().encryption_certificate)  # 2
        proposed = new_shares.build_recorded_group(old_group, self.new_group, share.share_digests)
        own_entry = next(agent for agent in proposed.agents if agent.agent_id == self.keys.agent_id)
        check_share(share, revision, proposed, own_entry)
        if share.wrapped:
            # Imported lazily, because only keys from tokens need it.
            from ..sealing import wrapped_key_open

            wrapped_key_open.decrypt_session_key(share, self.keys.wrapping_key)

        if self.keys.agent_id == self.new_group.prover_id:  # 3
            available_shares = chain([share], self._decrypt_released(handed.group_ref))
            new_shares.verify_resharing(revision, old_group, proposed, available_shares)
            to_prover = None
        else:
            certificate = self.new_group.prover.encryption_certificate
            layer_requirement.check_transfer(revision, self.new_group.prover_layer)
            to_prover = handed_shares.encrypt_share(share, revision.number, certificate, self.new_group.prover_layer)

        taken = TakenShare(
            key_id=handed.key_id,
            record=handed.record,
            group=handed.group,
            share=handed.digest,
            share_digest=share_text.hash_values(share.values),
            share_digests=share_text.hash_values(share.share_digests),
        )
        return _Outcome(taken, to_prover)

    def _get_revision_and_group(self, handed: HandedShare) -> tuple[Record, RecordedGroup]:
        """Return the archive record and old recovery group that a new secret share is for, or raise ShareMismatch."""
        revision = self.revisions.get(handed.key_id, {}).get(handed.record)
        if revision is not None:
            for group in revision.groups:
                if group.name == handed.group == self.new_group.name:
                    return revision, group
        raise ShareMismatch("the vault has no such revision with that group")

    def _get_own_entry(self) -> Successor:
        """Return the new recovery group's member with this agent's name, encryption key and signing key.

        Raises:
            ShareMismatch: There is none.
        """
        own_identity = (self.keys.name, self.keys.agent_id, self.keys.signer_id)
        for agent in self.new_group.agents:
            if (agent.name, agent.agent_id, key_id_of_certificate(agent.signing_certificate)) == own_identity:
                return agent
        raise ShareMismatch(f"the new group has no agent {self.keys.name!r} with these keys")

    def _decrypt_released(self, group_ref: successions.GroupRef) -> Iterator[Share]:
        """Decrypt and yield the copies of secret shares that other recovery agents sent this one to verify new shares.

        ``group_ref`` selects them by key ID, archive record revision and group name. Who signed them does not matter,
        because a share's digest shows whether it is correct.
        """
        certificate = self.new_group.prover.encryption_certificate
        new_ids = {agent.agent_id for agent in self.new_group.agents}
        # The forwarded old shares come first, because all of them are needed, but only some of the new agents' shares.
        releases = sorted(self.released.get(group_ref, ()), key=lambda item: item.signer_id in new_ids)
        for item in releases:
            with contextlib.suppress(RecoveryError, FormatError):  # not a valid share
                yield handed_shares.decrypt_share(item.share, self.keys, certificate)


def run(
    relay: TakeOverGroupRequest, revisions: RevisionsByKey, keys: release.AgentKeys, processes: int
) -> FlowResult[TakeOverGroupReply, Row]:
    """Verify this agent's secret shares in a new recovery group, and sign statements that accept the correct ones.

    Args:
        relay: The data from the controller: the encrypted shares, and the old agents' approvals of the new group.
        revisions: The archive records, by key ID and revision number.
        processes: The number of worker processes.
    """
    group_id = relay["predecessor_id"]
    work = _parse_request(relay, revisions, keys)
    indexes = []
    for handover_index, (_envelope, shares) in enumerate(work.handovers):
        for offset in range(len(shares)):
            indexes.append((handover_index, offset))

    outgoing = OutgoingShares(group_id, work.new_group)
    taken_by_handover: dict[int, list[TakenShare]] = {}
    results: list[Row] = []
    outcomes = process_pool.map_in_order(work.verify_at, indexes, processes)
    for (handover_index, offset), outcome in zip(indexes, outcomes):
        _envelope, shares = work.handovers[handover_index]
        results.append(_build_row(shares[offset], outcome))
        if outcome.taken:
            taken_by_handover.setdefault(handover_index, []).append(outcome.taken)
        if outcome.to_prover:
            outgoing.release(work.new_group.prover_id, outcome.to_prover)

    takeovers = []
    for taken in taken_by_handover.values():
        envelope = takeover_statement.sign_takeover(keys.agent_id, group_id, taken, keys.signing_key)
        takeovers.append(canonical.encode_base64(envelope))
    signed = outgoing.sign(keys.signing_key)
    reply = TakeOverGroupReply(takeovers=takeovers, **signed)
    return FlowResult(bool(takeovers), results, relay=reply)


def _parse_request(
    relay: TakeOverGroupRequest, revisions: RevisionsByKey, keys: release.AgentKeys
) -> _NewShareVerifier:
    """Decode the secret shares and approvals that the controller sent for a new recovery group, without verifying.

    Return the object that verifies this agent's new shares with them.
    """
    group_id = relay["predecessor_id"]
    envelopes = [canonical.decode_base64(text) for text in relay["handovers"]]
    handovers = [Handover.read_unverified(envelope) for envelope in envelopes]
    new_group = handovers[0].successor
    if not isinstance(new_group, NewGroup):
        raise FormatError("the handover names no new group")
    if new_group.prover_layer:
        # Imported lazily, because many agents have no post-quantum key.
        from ..sealing import post_quantum_keys

        post_quantum_keys.import_library()

    released = released_shares.read(relay["released"], group_id, new_group, keys.agent_id)
    statements = {}
    for agent_id, texts in relay["statements"].items():
        statements[group_id, agent_id] = [canonical.decode_base64(text) for text in texts]
    shares = [(envelope, handover.shares) for envelope, handover in zip(envelopes, handovers)]
    return _NewShareVerifier(shares, new_group, revisions, released, statements, keys)


def _build_row(handed: HandedShare, outcome: _Outcome) -> Row:
    """Return one entry of the module's ``results``: whether the recovery agent accepted one new secret share."""
    return Row(
        key_id=handed.key_id,
        record=handed.record,
        group=handed.group,
        changed=outcome.taken is not None,
        problem=outcome.problem,
    )
