# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and store the agents' handover and takeover statements, which are numbered objects below ``approvals/``.

Agents write these objects, so nothing here trusts them: signers are compared with the records or with the inventory.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._custody.membership import successions
from ....module_utils._custody.membership.successions import GroupRef
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent
from ....module_utils._pki.statements.handover_statement import HandedShare, Handover
from ....module_utils._pki.statements.successors import NewGroup, Successor
from ....module_utils._pki.statements.takeover_statement import TakenShare, Takeover, iter_verified_shares
from ....module_utils._protocol.share_transfer import OutgoingStatements
from ..._state.ledger.records import ValidRevisions
from ..._state.vault import numbered, thinned_series
from ..._state.vault.contract import Vault

#: Builds a vault path from the ID of the receiving agent (or predecessor), the signer's ID and a sequence number.
PathBuilder = Callable[[str, str, int], str]


def read_takeovers(
    vault: Vault, predecessor_id: str, agent_id: str, path_of: PathBuilder = paths.takeover
) -> list[bytes]:
    """Return the signed statements, unverified, in which a recovery agent has accepted secret shares.

    Args:
        predecessor_id: The ID of the departing agent whose shares they were, or the ID of a new recovery group.
        path_of: Builds the vault paths; ``paths.succession`` for the agent who verifies the shares of a new group.
    """
    return numbered.read(vault, _bind_signer(path_of, agent_id), [predecessor_id])[predecessor_id]


def walk_handovers(
    vault: Vault, path_of: PathBuilder, to_id: str, signer_id: str
) -> Iterator[tuple[str, bytes, Handover]]:
    """Yield each signed message that carries secret shares from the recovery agent ``signer_id`` to ``to_id``.

    Each result has the vault path, the signed bytes and the parsed content. Signatures are not verified.

    Args:
        path_of: ``paths.handover`` for shares that the receiving agent keeps; ``paths.replacement`` for shares that are
            only lent to compute or verify other shares.
    """
    for path, envelope in thinned_series.walk(vault, _get_series_prefix(path_of, to_id, signer_id)):
        with contextlib.suppress(FormatError):  # a malformed statement hands nothing over
            yield path, envelope, Handover.read_unverified(envelope)


def find_sent_groups(
    vault: Vault, path_of: PathBuilder, to_id: str, signer_id: str, replaced_id: str, successor: Successor | NewGroup
) -> set[GroupRef]:
    """Return the recovery groups whose secret shares ``signer_id`` has sent to ``to_id`` for a change of agents.

    Each group is given as (key ID, archive record revision, group name).

    Args:
        path_of: Builds the vault paths to read, and so selects either the shares that the receiver keeps, or those that
            the receiver only uses to compute or verify other shares.
        replaced_id: The ID of the agent whom the successor replaces, or the group ID of a new group.
    """
    group_refs: set[GroupRef] = set()
    for _path, _envelope, handover in walk_handovers(vault, path_of, to_id, signer_id):
        if handover.agent_id == replaced_id and handover.successor == successor:
            group_refs.update(share.group_ref for share in handover.shares)
    return group_refs


def add_handovers(vault: Vault, path_of: PathBuilder, to_id: str, signer_id: str, envelopes: Sequence[bytes]) -> None:
    """Store the signed statements with which the recovery agent ``signer_id`` sends secret shares to ``to_id``.

    ``envelopes`` are the statements, and ``path_of`` builds their vault paths. The first has no shares, and only names
    the agent or group that takes over. It is stored first, because the shares are not valid without it.
    """
    succession, *envelopes_with_shares = envelopes
    successor_id = Handover.read_unverified(succession).successor.agent_id
    series = _bind_signer(paths.succession, signer_id)
    header = _read_unverified_header(succession)
    stored = numbered.read(vault, series, [successor_id])[successor_id]
    if not any(_read_unverified_header(envelope) == header for envelope in stored):
        numbered.add(vault, series, {successor_id: _build_content_callback(succession)})

    for envelope in envelopes_with_shares:
        thinned_series.add(vault, _get_series_prefix(path_of, to_id, signer_id), envelope)


def _get_series_prefix(path_of: PathBuilder, to_id: str, signer_id: str) -> str:
    """Return the vault path prefix of the numbered messages that carry secret shares from one agent to another."""
    return path_of(to_id, signer_id, 1)[:-1]


def add_outgoing(vault: Vault, signer_id: str, relay: OutgoingStatements, last_id: str) -> None:
    """Store the signed statements with which the recovery agent ``signer_id`` sends secret shares to other agents.

    A receiver either keeps the shares, or only uses them to compute or verify other shares.

    Args:
        relay: The statements in base64 by receiving agent, as ``OutgoingShares.sign`` has returned them.
        last_id: The agent whose shares are stored last. If that agent has a share, all others have theirs, even after
            an interrupted run.
    """
    for to_id, texts in relay["releases"].items():
        envelopes = [canonical.decode_base64(text) for text in texts]
        add_handovers(vault, paths.replacement, to_id, signer_id, envelopes)

    for to_id in sorted(relay["handovers"], key=lambda agent_id: (agent_id == last_id, agent_id)):
        envelopes = [canonical.decode_base64(text) for text in relay["handovers"][to_id]]
        add_handovers(vault, paths.handover, to_id, signer_id, envelopes)


def _read_unverified_header(envelope: bytes) -> successions.HandoverHeader | None:
    """Parse a signed message that transfers secret shares between recovery agents, and return its header.

    The header says who is replaced, by whom, and which agent, if any, gets the shares only to compute or verify others.
    Return None if the message is malformed. The signature is not verified.
    """
    try:
        handover = Handover.read_unverified(envelope)
    except FormatError:
        return None
    return successions.HandoverHeader(handover.agent_id, handover.successor, handover.recipient_id)


def add_takeovers(
    vault: Vault, predecessor_id: str, agent_id: str, envelopes: Iterable[bytes], path_of: PathBuilder = paths.takeover
) -> None:
    """Store the signed statements in which a recovery agent accepts secret shares.

    Args:
        predecessor_id: The ID of the departing agent whose shares they were, or the ID of a new recovery group.
        path_of: Builds the vault paths; ``paths.succession`` for the agent who verifies the shares of a new group.
    """
    for envelope in envelopes:
        numbered.add(vault, _bind_signer(path_of, agent_id), {predecessor_id: _build_content_callback(envelope)})


def _bind_signer(path_of: PathBuilder, signer_id: str) -> numbered.PathBuilder:
    """Return ``path_of``, which builds the vault path of a signed statement, with its signer argument fixed.

    The returned function takes the ID of the agent or group that the statement is about, and a sequence number.
    """
    return lambda other_id, number: path_of(other_id, signer_id, number)


def _build_content_callback(envelope: bytes) -> Callable[[int], bytes]:
    """Return a function that ignores its argument, a sequence number, and always returns the bytes ``envelope``."""
    return lambda _number: envelope


def walk_unverified_accepted_shares(
    vault: Vault, predecessor_id: str, agent_id: str, path_of: PathBuilder = paths.takeover
) -> Iterator[TakenShare]:
    """Yield the secret shares that a recovery agent has stated to accept, without checking the signatures.

    ``predecessor_id`` is the ID of the departing agent whose shares they were, or the ID of a new recovery group.
    """
    envelopes = read_takeovers(vault, predecessor_id, agent_id, path_of)
    for takeover in Takeover.iter_unverified(envelopes):
        yield from takeover.shares


def walk_accepted_shares(
    vault: Vault, predecessor_id: str, agent: RecordedAgent | RecoveryAgent, *series: PathBuilder
) -> Iterator[TakenShare]:
    """Yield the secret shares that a recovery agent has accepted in validly signed statements.

    Args:
        predecessor_id: The ID of the departing agent whose shares they were, or the ID of a new recovery group.
        series: Functions that build the vault paths at which to look for the statements.
    """
    for path_of in series:
        envelopes = read_takeovers(vault, predecessor_id, agent.agent_id, path_of)
        yield from iter_verified_shares(envelopes, agent.signing_certificate, agent.agent_id, predecessor_id)


def list_groups(revisions: ValidRevisions) -> Iterator[tuple[GroupRef, RecordedGroup]]:
    """Yield ((key ID, revision number, group name), group) for every recovery group in these archive records."""
    for key_id, series in revisions.items():
        for revision in series:
            for group in revision.groups:
                yield (key_id, revision.number, group.name), group


def list_group_member_ids(revisions: Mapping[str, Iterable[Record]], agent_id: str) -> set[str]:
    """Return the IDs of all members of this agent's recovery groups in these archive records, including the agent."""
    member_ids: set[str] = set()
    for series in revisions.values():
        for revision in series:
            for group in revision.groups:
                ids_in_group = [agent.agent_id for agent in group.agents]
                if agent_id in ids_in_group:
                    member_ids.update(ids_in_group)
    return member_ids


def get_signer_id(path: str) -> str:
    """Return the ID of the recovery agent who signed a statement about a change of agents, from its vault path."""
    return path.split("/")[3]


class HandoverIndex:
    """An index of the unverified shares that other agents have sent to one agent.

    The statements are large, so only their vault paths are kept in memory.

    Args:
        path_of: As for ``walk_handovers``.
    """

    def __init__(self, vault: Vault, path_of: PathBuilder, to_id: str) -> None:
        """Start an empty index of the secret shares that other recovery agents have sent to the agent ``to_id``.

        ``path_of`` builds the vault paths to read, and so selects either the shares that the agent keeps, or those that
        the agent only uses to compute or verify other shares.
        """
        self._vault = vault
        self._path_of = path_of
        self._to_id = to_id
        self._signers: set[str] = set()
        self._paths: dict[GroupRef, list[str]] = {}
        # A small cache suffices, because keys are looked up in the order in which their shares were handed over.
        self._read_cached = lru_cache(maxsize=4)(self._read)

    def add_signers(self, signer_ids: Iterable[str]) -> None:
        """Add to the index the secret shares that these recovery agents have sent, without checking signatures."""
        for signer_id in set(signer_ids) - self._signers:
            self._signers.add(signer_id)
            for path, _envelope, handover in walk_handovers(self._vault, self._path_of, self._to_id, signer_id):
                for share in handover.shares:
                    self._paths.setdefault(share.group_ref, []).append(path)

    def find(self, group_ref: GroupRef) -> Iterator[tuple[str, bytes, HandedShare]]:
        """Yield the signer's ID, signed message and encrypted secret share of each transfer for one recovery group.

        ``group_ref`` is the key ID, the revision of its archive record, and the group's name.
        """
        for path in self._paths.get(group_ref, ()):
            envelope, shares = self._read_cached(path)
            yield get_signer_id(path), envelope, shares[group_ref]

    def read(self, group_refs: Iterable[GroupRef]) -> dict[str, list[bytes]]:
        """Return, by signer ID, the signed messages that carry secret shares for these recovery groups."""
        statements: dict[str, list[bytes]] = {}
        visited = set()
        for group_ref in group_refs:
            for path in self._paths.get(group_ref, ()):
                if path in visited:
                    continue
                visited.add(path)
                envelope, _shares = self._read_cached(path)
                statements.setdefault(get_signer_id(path), []).append(envelope)
        return statements

    def read_encoded(self, group_refs: Iterable[GroupRef]) -> dict[str, list[str]]:
        """Return, by signer ID and in base64, the signed messages with secret shares for these recovery groups."""
        encoded = {}
        for signer_id, envelopes in self.read(group_refs).items():
            encoded[signer_id] = [canonical.encode_base64(envelope) for envelope in envelopes]
        return encoded

    def _read(self, path: str) -> tuple[bytes, dict[GroupRef, HandedShare]]:
        """Read one signed transfer of secret shares from the vault; return its bytes and its shares by group."""
        envelope = self._vault.read([path])[path]
        handover = Handover.read_unverified(envelope)
        return envelope, {share.group_ref: share for share in handover.shares}
