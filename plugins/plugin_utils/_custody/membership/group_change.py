# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace a whole recovery group with a new group in new revisions of the archive records.

For each key, the new group replaces the old one when:

1. m agents of the old group, as listed in the record, have approved the new group, as listed in ``recovery_groups``;
2. each new agent has signed that they have their share, and all of them have seen the same share digests;
3. the prover, one of the new agents, has signed that the shares with these digests are correct.

Until then the key keeps its old agents and their shares, and the task fails.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._custody.membership import successions
from ....module_utils._custody.membership.successions import GroupRef, build_new_group
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._custody.sealing.share_text import hash_values
from ....module_utils._pki.statements.handover_statement import HandedShare
from ....module_utils._pki.statements.successors import NewGroup
from ..._state.ledger import current_revisions
from ..._state.vault.contract import Vault
from . import handovers, new_revisions
from .handovers import HandoverIndex

#: The digest of an encrypted share, and the digest of its values.
_ShareDigests = tuple[str, str]


class _AcceptedShare(NamedTuple):
    """An encrypted share that a new agent has signed for, with the digest of its values."""

    agent_id: str
    values_digest: str
    share: HandedShare


class Resharing:
    """The statements that the old and the new agents have signed for the resharing to one new group."""

    def __init__(self, vault: Vault, desired: RecoveryGroup) -> None:
        """Read the statements in which the agents of the new recovery group ``desired`` accept secret shares."""
        self._vault = vault
        self._desired = build_new_group(desired)
        self._agents = {agent.agent_id: agent for agent in desired.agents}
        self._group_id = self._desired.agent_id
        #: All agents sign for the same sets of shares, so each dictionary key is kept in memory only once.
        self._interned_keys: dict[tuple[GroupRef, str], tuple[GroupRef, str]] = {}
        self._accepted = {agent_id: self._read_accepted(agent_id) for agent_id in self._agents}
        self._handover_indexes = {agent_id: HandoverIndex(vault, paths.handover, agent_id) for agent_id in self._agents}
        statement_keys = {(self._group_id, agent_id) for agent_id in self._agents}
        self._statements = current_revisions.read_succession_statements(vault, statement_keys)

    def _read_accepted(self, agent_id: str) -> dict[tuple[GroupRef, str], _ShareDigests]:
        """Return the digests of the secret shares that an agent of the new recovery group has accepted and signed for.

        Each dictionary key pairs the replaced group (key ID, archive record revision, group name) with the digest of
        the whole set of new shares. Each value has the digests of the encrypted share and of its plaintext values.
        """
        agent = self._agents[agent_id]
        accepted: dict[tuple[GroupRef, str], _ShareDigests] = {}
        # The prover's takeovers are stored at paths.succession.
        for share in handovers.walk_accepted_shares(
            self._vault, self._group_id, agent, paths.takeover, paths.succession
        ):
            key = (share.group_ref, share.share_digests)
            key = self._interned_keys.setdefault(key, key)
            accepted[key] = (share.share, share.share_digest)
        return accepted

    def add_signers(self, revisions: Iterable[Record]) -> None:
        """Load the approvals of the new recovery group, and the secret shares for it, that the old agents have signed.

        The old agents are those whom these archive records list in the group that is replaced.
        """
        signer_ids: set[str] = set()
        for revision in revisions:
            for group in self._list_old_groups(revision):
                signer_ids.update(agent.agent_id for agent in group.agents)
        for handed in self._handover_indexes.values():
            handed.add_signers(signer_ids)

        needed = {(self._group_id, signer_id) for signer_id in signer_ids}
        unread = needed - self._statements.keys()
        if unread:
            self._statements.update(current_revisions.read_succession_statements(self._vault, unread))

    def affects(self, revision: Record) -> bool:
        """Return whether this revision of an archive record has a recovery group that the new group is to replace."""
        return bool(self._list_old_groups(revision))

    def _list_old_groups(self, revision: Record) -> list[RecordedGroup]:
        """Return the recovery groups in this revision of an archive record that the new group is to replace."""
        return [group for group in revision.groups if successions.is_affected(group, "", self._desired)]

    def replace_groups(self, revision: Record) -> tuple[tuple[RecordedGroup, ...], Mapping[str, bytes]]:
        """Replace the old recovery group in an archive record with the new one, if all required agents have signed.

        Returns:
            The resulting groups, and the new agents' encrypted secret shares by vault path.
        """
        old_groups = self._list_old_groups(revision)
        objects: dict[str, bytes] = {}
        groups = []
        for group in revision.groups:
            if group in old_groups:
                groups.append(self._replace_group(revision, group, objects))
            else:
                groups.append(group)
        return tuple(groups), objects

    def _replace_group(self, revision: Record, old_group: RecordedGroup, objects: dict[str, bytes]) -> RecordedGroup:
        """Return the new recovery group for an archive record, or the old one if a required agent has not signed.

        The new agents' encrypted secret shares are added to ``objects``, by vault path.
        """
        group_ref = (revision.key_id, revision.number, old_group.name)
        for new_group in successions.list_approved_groups(old_group, self._group_id, self._statements):  # 1
            if replace(new_group, prover_id="", prover_layer=b"") != self._desired:
                continue
            verified_digests = successions.find_verified_share_sets(new_group, self._statements).get(group_ref, ())
            for set_digest in sorted(verified_digests):  # 3
                shares = self._find_complete_set(new_group, group_ref, set_digest, old_group)  # 2
                if shares is None:
                    continue
                agents = []
                for accepted in shares:
                    agents.append(self._add_agent(accepted, bool(revision.wrapping), objects))
                return RecordedGroup(old_group.name, new_group.threshold, old_group.kek_id, tuple(agents))
        return old_group

    def _find_complete_set(
        self, new_group: NewGroup, group_ref: GroupRef, set_digest: str, old_group: RecordedGroup
    ) -> list[_AcceptedShare] | None:
        """Return the secret shares of all agents of a new recovery group in order, or None unless each accepted theirs.

        ``set_digest`` identifies the set of shares, which were created together: it is the digest of all their digests.
        """
        shares = []
        for agent in new_group.agents:
            accepted = self._find_share(agent.agent_id, group_ref, set_digest, old_group)
            if accepted is not None:
                shares.append(accepted)

        values_digests = tuple(accepted.values_digest for accepted in shares)
        if len(shares) != len(new_group.agents) or hash_values(values_digests) != set_digest:
            return None
        return shares

    def _find_share(
        self, agent_id: str, group_ref: GroupRef, set_digest: str, old_group: RecordedGroup
    ) -> _AcceptedShare | None:
        """Return the secret share that a new recovery agent has accepted, or None unless an old agent signed it.

        ``set_digest`` identifies the set of shares, created together, to which it must belong.
        """
        digests = self._accepted[agent_id].get((group_ref, set_digest))
        if digests is None:
            return None
        encrypted_digest, values_digest = digests

        certificates = {agent.agent_id: agent.signing_certificate for agent in old_group.agents}
        for signer_id, envelope, share in self._handover_indexes[agent_id].find(group_ref):
            if (
                signer_id not in certificates
                or successions.verify_handover_header(envelope, certificates[signer_id]) is None
            ):
                continue
            if share.digest == encrypted_digest:
                return _AcceptedShare(agent_id, values_digest, share)
        return None

    def _add_agent(self, accepted: _AcceptedShare, is_wrapped: bool, objects: dict[str, bytes]) -> RecordedAgent:
        """Return the archive record's entry for a new recovery agent who has accepted a secret share.

        The encrypted share is added to ``objects``, which has the data to store by vault path.

        Args:
            is_wrapped: Whether the key is from a PKCS#11 token. The entry then needs the agent's certificate for
                RSA key wrapping.
        """
        share = accepted.share
        objects[new_revisions.get_share_path(accepted.agent_id, share)] = share.message
        agent = self._agents[accepted.agent_id]
        wrapping_certificate = agent.wrapping_certificate if is_wrapped else b""
        return new_revisions.build_recorded_agent(agent, wrapping_certificate, accepted.values_digest, share.digest)
