# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What agents have handed over and taken over, in the vault: numbered objects below ``approvals/``.

Agents write them, and nothing here believes them: who signed is compared with records, or with the inventory.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.share_transfer import OutgoingStatements
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import (
    HandedShare,
    Handover,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.takeover_statement import (
    TakenShare,
    Takeover,
    list_verified_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered, thinned_series
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: From two agent IDs, of who gets something and of who signs it, and a number to the path.
PathOf = Callable[[str, str, int], str]


def read_takeovers(vault: Vault, predecessor_id: str, agent_id: str, path_of: PathOf = paths.takeover) -> list[bytes]:
    """The envelopes of what this agent has taken over from this predecessor, or as an agent of this new group.

    Args:
        path_of: ``paths.succession`` for who proves the shares of a new group.
    """
    return numbered.read(vault, _make_path(path_of, agent_id), [predecessor_id])[predecessor_id]


def walk_handovers(vault: Vault, path_of: PathOf, to_id: str, signer_id: str) -> Iterator[tuple[str, bytes, Handover]]:
    """Path, envelope and unverified content of what an agent has handed to another one.

    Args:
        path_of: ``paths.handover`` for a successor, ``paths.replacement`` for who works out a lost agent's shares.
    """
    for path, envelope in thinned_series.walk(vault, _name_series(path_of, to_id, signer_id)):
        with contextlib.suppress(FormatError):  # a malformed statement hands nothing over
            yield path, envelope, Handover.read_unverified(envelope)


def find_sent_groups(
    vault: Vault, path_of: PathOf, to_id: str, signer_id: str, replaced_id: str, successor: Successor | NewGroup
) -> set[Place]:
    """Return the recorded groups whose shares the signer has already sent to another agent for this change of agents.

    Args:
        replaced_id: The ID of the agent whom the successor replaces, or the group ID of a new group.
    """
    group_refs: set[Place] = set()
    for _path, _envelope, handover in walk_handovers(vault, path_of, to_id, signer_id):
        if handover.agent_id == replaced_id and handover.successor == successor:
            group_refs.update(share.place for share in handover.shares)
    return group_refs


def add_handovers(vault: Vault, path_of: PathOf, to_id: str, signer_id: str, envelopes: Sequence[bytes]) -> None:
    """Store what this agent hands over, as sign_handover has made it.

    The statement that has no share comes first: shares without it would never count.
    """
    succession, *envelopes_with_shares = envelopes
    successor_id = Handover.read_unverified(succession).successor.agent_id
    series = _make_path(paths.succession, signer_id)
    header = _read_word(succession)
    stored = numbered.read(vault, series, [successor_id])[successor_id]
    if not any(_read_word(envelope) == header for envelope in stored):
        numbered.add(vault, series, {successor_id: _return(succession)})

    for envelope in envelopes_with_shares:
        thinned_series.add(vault, _name_series(path_of, to_id, signer_id), envelope)


def _name_series(path_of: PathOf, to_id: str, signer_id: str) -> str:
    return path_of(to_id, signer_id, 1)[:-1]


def add_outgoing(vault: Vault, signer_id: str, relay: OutgoingStatements, last_id: str) -> None:
    """Store what this agent has signed for others, as ``OutgoingShares.sign`` returned it.

    Args:
        last_id: who gets its shares behind all others: what it has, they have, too, also when this is killed.
    """
    for to_id, texts in relay["releases"].items():
        envelopes = [canonical.decode(text) for text in texts]
        add_handovers(vault, paths.replacement, to_id, signer_id, envelopes)

    for to_id in sorted(relay["handovers"], key=lambda agent_id: (agent_id == last_id, agent_id)):
        envelopes = [canonical.decode(text) for text in relay["handovers"][to_id]]
        add_handovers(vault, paths.handover, to_id, signer_id, envelopes)


def _read_word(envelope: bytes) -> successions.Word | None:
    try:
        handover = Handover.read_unverified(envelope)
    except FormatError:
        return None
    return successions.Word(handover.agent_id, handover.successor, handover.recipient_id)


def add_takeovers(
    vault: Vault, predecessor_id: str, agent_id: str, envelopes: Iterable[bytes], path_of: PathOf = paths.takeover
) -> None:
    """Store what this agent takes over; the arguments are those of ``read_takeovers``."""
    for envelope in envelopes:
        numbered.add(vault, _make_path(path_of, agent_id), {predecessor_id: _return(envelope)})


def _make_path(path_of: PathOf, signer_id: str) -> numbered.PathOf:
    return lambda other_id, number: path_of(other_id, signer_id, number)


def _return(envelope: bytes) -> Callable[[int], bytes]:
    return lambda _number: envelope


def walk_taken(
    vault: Vault, predecessor_id: str, agent_id: str, path_of: PathOf = paths.takeover
) -> Iterator[TakenShare]:
    """The shares in those takeovers, unverified."""
    envelopes = read_takeovers(vault, predecessor_id, agent_id, path_of)
    for takeover in Takeover.list_unverified(envelopes):
        yield from takeover.shares


def walk_signed_for(
    vault: Vault, predecessor_id: str, agent: RecordedAgent | RecoveryAgent, *series: PathOf
) -> Iterator[TakenShare]:
    """The shares in an agent's verified takeovers."""
    for path_of in series:
        envelopes = read_takeovers(vault, predecessor_id, agent.agent_id, path_of)
        yield from list_verified_shares(envelopes, agent.signing_certificate, agent.agent_id, predecessor_id)


def list_groups(revisions: Sound) -> Iterator[tuple[Place, RecordedGroup]]:
    """Every group of these revisions."""
    for key_id, series in revisions.items():
        for revision in series:
            for group in revision.groups:
                yield (key_id, revision.number, group.name), group


def colleagues_of(revisions: Mapping[str, Iterable[Record]], agent_id: str) -> set[str]:
    """The IDs of all agents in the groups of an agent, and its own."""
    member_ids: set[str] = set()
    for series in revisions.values():
        for revision in series:
            for group in revision.groups:
                ids_in_group = [agent.agent_id for agent in group.agents]
                if agent_id in ids_in_group:
                    member_ids.update(ids_in_group)
    return member_ids


def get_signer_id(path: str) -> str:
    """Return the signer's agent ID from the vault path of a handover, release or succession statement."""
    return path.split("/")[3]


class HandedOver:
    """Finds the shares that agents have handed to one agent, unverified. The large statements stay in the vault.

    Args:
        path_of: as for ``walk_handovers``.
    """

    def __init__(self, vault: Vault, path_of: PathOf, to_id: str) -> None:
        self._vault = vault
        self._path_of = path_of
        self._to_id = to_id
        self._signers: set[str] = set()
        self._paths: dict[Place, list[str]] = {}
        # Keys are asked for in the order in which their shares were handed over.
        self._open = lru_cache(maxsize=4)(self._read)

    def add_signers(self, signer_ids: Iterable[str]) -> None:
        """Look at what these agents have handed over, too."""
        for signer_id in set(signer_ids) - self._signers:
            self._signers.add(signer_id)
            for path, _envelope, handover in walk_handovers(self._vault, self._path_of, self._to_id, signer_id):
                for share in handover.shares:
                    self._paths.setdefault(share.place, []).append(path)

    def find(self, group_ref: Place) -> Iterator[tuple[str, bytes, HandedShare]]:
        """Each share of this place, with the signer's ID and the statement."""
        for path in self._paths.get(group_ref, ()):
            envelope, shares = self._open(path)
            yield get_signer_id(path), envelope, shares[group_ref]

    def read(self, group_refs: Iterable[Place]) -> dict[str, list[bytes]]:
        """By signer the statements that have shares of these places."""
        statements: dict[str, list[bytes]] = {}
        visited = set()
        for group_ref in group_refs:
            for path in self._paths.get(group_ref, ()):
                if path in visited:
                    continue
                visited.add(path)
                envelope, _shares = self._open(path)
                statements.setdefault(get_signer_id(path), []).append(envelope)
        return statements

    def read_encoded(self, group_refs: Iterable[Place]) -> dict[str, list[str]]:
        """Return, by signer ID and in base64, the handovers that contain shares of these recorded groups."""
        encoded = {}
        for signer_id, envelopes in self.read(group_refs).items():
            encoded[signer_id] = [canonical.encode(envelope) for envelope in envelopes]
        return encoded

    def _read(self, path: str) -> tuple[bytes, dict[Place, HandedShare]]:
        envelope = self._vault.read([path])[path]
        handover = Handover.read_unverified(envelope)
        return envelope, {share.place: share for share in handover.shares}
