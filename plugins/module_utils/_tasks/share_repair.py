# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of share_repair: m agents, each on their own machine, replace a lost agent or a whole group.

All but one of them release their shares to the remaining one, the recipient. For a lost agent, the recipient's machine
reconstructs exactly the lost share, which is correct if it has the digest that the record has published. For a new
group, it creates new shares, which a new agent verifies (new_shares.py). Meanwhile the recipient has enough shares to
recover each of these keys, which is why a quorum chooses the recipient.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from .._base.errors import FormatError, OptionError, RecoveryError, ShareMismatch
from .._base.formats import canonical
from .._base.formats.record import Record, RecordedAgent, RecordedGroup
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._custody.membership import change_options, handed_shares, new_shares, released_shares, successions
from .._custody.membership.outgoing_shares import OutgoingShares
from .._custody.membership.released_shares import ReleasedShares
from .._custody.release import release, revisions
from .._custody.sealing import layer_requirement, share_text, shares_combine
from .._custody.sealing.sealed_keys import Share
from .._lifecycle.key_access import keys_of_agent
from .._pki.statements.successors import NewGroup, Successor
from .._protocol import share_repair as protocol
from .._protocol.agent_keys import RecordsAndShares
from .._protocol.share_transfer import IdentifyReply


@dataclass(frozen=True)
class _ShareProcessor:
    """This agent's part in replacing a lost agent or a whole group.

    Attributes:
        kem_certificates: By agent ID, the ML-KEM certificates (DER) of the new agents and the recipient, if known.
        recipient_id: The ID of the agent who combines the shares.
        released: The shares that others have released to this agent; None unless this agent is the recipient.
    """

    successor: Successor | NewGroup
    kem_certificates: Mapping[str, bytes]
    recipient_id: str
    keys: release.AgentKeys
    released: ReleasedShares | None
    outgoing: OutgoingShares

    def process_share(self, revision: Record, group: RecordedGroup, lost_id: str, own: Share) -> None:
        """Do this recovery agent's part for one key in replacing the agent ``lost_id``, or a whole recovery group.

        Most agents encrypt their secret share ``own`` to the one agent who combines the shares. That agent computes the
        shares of the new agents.
        """
        if layer_requirement.applies_to(revision):
            layer_requirement.check_change(self.successor, self.kem_certificates)
        members = {agent.agent_id: agent for agent in group.agents}
        if self.released is None:
            self._release(revision, own, members[self.recipient_id].encryption_certificate, self.recipient_id)
        elif isinstance(self.successor, NewGroup):
            self._reshare(revision, group, own, self.released, self.successor)
        else:
            share = _reconstruct_share(revision, group, members[lost_id], own, self.released, self.keys, self.successor)
            self._hand_over(revision, [(self.successor, share)])

    def _reshare(
        self, revision: Record, group: RecordedGroup, own: Share, released: ReleasedShares, new_group: NewGroup
    ) -> None:
        """Combine a quorum's secret shares of an archived key, and split the secret anew for a new group of agents.

        ``own`` is this recovery agent's share, and ``released`` has the others from ``group``. One new agent
        is also sent threshold - 1 of the old shares, to verify that the secret is unchanged.
        """
        old_shares = released_shares.decrypt_quorum(revision, group, own, released, self.keys)
        shares = new_shares.reshare(old_shares, own, new_group, self.keys)
        forwarded = list(old_shares.values())[: group.threshold - 1]
        for share in forwarded:
            self._release(revision, share, new_group.prover.encryption_certificate, new_group.prover_id)
        self._hand_over(revision, zip(new_group.agents, shares))

    def _release(self, revision: Record, share: Share, encryption_certificate: bytes, to_id: str) -> None:
        """Encrypt a secret share to the recovery agent ``to_id``, who needs it only to compute or verify other shares.

        The result is added to the outgoing messages, which are signed later.
        """
        kem_certificate = self.kem_certificates.get(to_id, b"")
        layer_requirement.check_transfer(revision, kem_certificate)
        encrypted = handed_shares.encrypt_share(share, revision.number, encryption_certificate, kem_certificate)
        self.outgoing.release(to_id, encrypted)

    def _hand_over(self, revision: Record, shares: Iterable[tuple[Successor, Share]]) -> None:
        """Encrypt each secret share of an archived key to the recovery agent who holds it from now on.

        The results are added to the outgoing messages, which are signed later.
        """
        for agent, share in shares:
            kem_certificate = self.kem_certificates.get(agent.agent_id, b"")
            encrypted = handed_shares.encrypt_share(
                share, revision.number, agent.encryption_certificate, kem_certificate
            )
            self.outgoing.hand_over(agent.agent_id, encrypted)


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Do one recovery agent's part in creating secret shares for a lost agent's successor or for a new group of agents.

    The controller first calls this only to get the agent's ID, in which case nothing else is done.
    """
    if task.step == protocol.IDENTIFY.name:
        with keys_of_agent.open_keys(task.params) as keys:
            return FlowResult(False, [], relay=IdentifyReply(agent_id=keys.agent_id))
    return _process_shares(task)


def _process_shares(task: HostTask[protocol.Options]) -> FlowResult[protocol.RepairReply, protocol.Row]:
    """Do one recovery agent's part in replacing a lost agent or a whole recovery group.

    Most agents encrypt their secret shares to the one agent who combines them. That agent computes the shares of the
    new agents.
    """
    relay = task.read_relay(protocol.REPAIR)
    lost_id = relay["lost_id"]
    successor, kem_certificates = change_options.parse_change(task.params)
    recipient_certificate = change_options.parse_recipient_certificate(task.params)
    if recipient_certificate:
        kem_certificates.setdefault(relay["recipient_id"], recipient_certificate)
    outgoing = OutgoingShares(lost_id, successor)
    results = []
    with keys_of_agent.open_keys(task.params) as keys:
        if keys.agent_id == lost_id:
            raise OptionError("lost: is this agent; an agent who still has their keys hands over their shares instead")
        released = None
        if keys.agent_id == relay["recipient_id"]:
            released = released_shares.read(relay["released"], lost_id, successor, keys.agent_id)
        work = _ShareProcessor(successor, kem_certificates, relay["recipient_id"], keys, released, outgoing)

        for revision, messages in _decode_revisions(relay["keys"]):
            for group, own_entry in _iter_affected_groups(revision, lost_id, work):
                problem = None
                try:
                    own_share = release.decrypt_share(revision, group, own_entry, messages, keys)
                    work.process_share(revision, group, lost_id, own_share)
                except (RecoveryError, FormatError) as error:
                    problem = str(error)
                row = protocol.Row(
                    key_id=revision.key_id,
                    record=revision.number,
                    group=group.name,
                    key_owner=revision.key_owner,
                    changed=problem is None,
                    problem=problem,
                )
                results.append(row)
        signed = outgoing.sign(keys.signing_key)

    return FlowResult(bool(outgoing), results, relay=protocol.RepairReply(agent_id=keys.agent_id, **signed))


def _decode_revisions(relayed: Mapping[str, RecordsAndShares]) -> Iterator[tuple[Record, dict[str, bytes]]]:
    """Decode and yield each archive record from the controller, with its key's encrypted secret shares by digest."""
    for key_id, contents in relayed.items():
        messages = {digest: canonical.decode_base64(text) for digest, text in contents["shares"].items()}
        for text in contents["records"]:
            yield revisions.read(canonical.decode_base64(text), key_id), messages


def _iter_affected_groups(
    revision: Record, lost_id: str, work: _ShareProcessor
) -> Iterator[tuple[RecordedGroup, RecordedAgent]]:
    """Yield the groups of recovery agents in an archive record for which this agent must send or combine secret shares.

    Such a group includes the agent ``lost_id``, or is being replaced as a whole. It must also include both this agent
    and the one who combines the shares; ``work`` identifies them. Each group comes with this agent's entry in it.
    """
    for group, own_entry in release.find_memberships_by_keys(revision, work.keys):
        if not successions.is_affected(group, lost_id, work.successor):
            continue
        if any(agent.agent_id == work.recipient_id for agent in group.agents):
            yield group, own_entry


def _reconstruct_share(
    revision: Record,
    group: RecordedGroup,
    lost: RecordedAgent,
    own: Share,
    released: ReleasedShares,
    keys: release.AgentKeys,
    successor: Successor,
) -> Share:
    """Reconstruct a lost recovery agent's secret share from a quorum of other shares, for the agent's successor.

    ``own`` is this agent's share, and ``released`` has those that the other agents have sent.

    Raises:
        QuorumNotReached: Fewer agents than the threshold, including this one, have provided their shares.
        ShareMismatch: The reconstructed share does not have the digest of the lost one.
    """
    shares = released_shares.decrypt_quorum(revision, group, own, released, keys)
    share_index = group.agents.index(lost) + 1
    values = shares_combine.compute_share(group.threshold, [share.values for share in shares.values()], share_index)
    if share_text.hash_values(values) != lost.share_digest:
        raise ShareMismatch("the reconstructed share does not match its published digest")

    share = replace(own, agent_id=successor.agent_id, values=values)
    if not share.wrapped:
        return share
    # Imported lazily, because only keys from tokens need it.
    from .._custody.sealing import wrapped_key_open

    session_key = wrapped_key_open.decrypt_session_key(own, keys.wrapping_key)
    return wrapped_key_open.rewrap_for_agent(share, session_key, successor.agent_id, successor.wrapping_certificate)
