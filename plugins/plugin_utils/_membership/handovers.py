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


def walk_handovers(vault: Vault, path_of: PathOf, to_id: str, agent_id: str) -> Iterator[tuple[str, bytes, Handover]]:
    """Path, envelope and unverified content of what an agent has handed to another one.

    Args:
        path_of: ``paths.handover`` for a successor, ``paths.replacement`` for who works out a lost agent's shares.
    """
    for path, envelope in thinned_series.walk(vault, _name_series(path_of, to_id, agent_id)):
        with contextlib.suppress(FormatError):  # whatever that is, it hands nothing over
            yield path, envelope, Handover.read_unverified(envelope)


def add_handovers(vault: Vault, path_of: PathOf, to_id: str, agent_id: str, envelopes: Sequence[bytes]) -> None:
    """Store what this agent hands over, as sign_handover has made it.

    The statement that has no share comes first: shares without it would never count.
    """
    statement, *parts = envelopes
    successor_id = Handover.read_unverified(statement).successor.agent_id
    series = _make_path(paths.succession, agent_id)
    if _read_word(statement) not in map(_read_word, numbered.read(vault, series, [successor_id])[successor_id]):
        numbered.add(vault, series, {successor_id: _return(statement)})
    for envelope in parts:
        thinned_series.add(vault, _name_series(path_of, to_id, agent_id), envelope)


def _name_series(path_of: PathOf, to_id: str, agent_id: str) -> str:
    return path_of(to_id, agent_id, 1)[:-1]


def add_outgoing(vault: Vault, agent_id: str, relay: OutgoingStatements, last_id: str) -> None:
    """Store what this agent has signed for others, as ``OutgoingShares.sign`` returned it.

    Args:
        last_id: who gets its shares behind all others: what it has, they have, too, also when this is killed.
    """
    for to_id, texts in relay["releases"].items():
        add_handovers(vault, paths.replacement, to_id, agent_id, list(map(canonical.decode, texts)))
    for to_id, texts in sorted(relay["handovers"].items(), key=lambda item: (item[0] == last_id, item[0])):
        add_handovers(vault, paths.handover, to_id, agent_id, list(map(canonical.decode, texts)))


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


def _make_path(path_of: PathOf, agent_id: str) -> numbered.PathOf:
    return lambda other_id, number: path_of(other_id, agent_id, number)


def _return(envelope: bytes) -> Callable[[int], bytes]:
    return lambda dummy: envelope


def walk_taken(
    vault: Vault, predecessor_id: str, agent_id: str, path_of: PathOf = paths.takeover
) -> Iterator[TakenShare]:
    """The shares in those takeovers, unverified."""
    for takeover in Takeover.list_unverified(read_takeovers(vault, predecessor_id, agent_id, path_of)):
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
        yield from (((key_id, item.number, group.name), group) for item in series for group in item.groups)


def colleagues_of(sound: Mapping[str, Iterable[Record]], agent_id: str) -> set[str]:
    """The IDs of all agents in the groups of an agent, and its own."""
    return {
        agent.agent_id
        for revisions in sound.values()
        for revision in revisions
        for group in revision.groups
        if any(member.agent_id == agent_id for member in group.agents)
        for agent in group.agents
    }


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

    def add_signers(self, signers: Iterable[str]) -> None:
        """Look at what these agents have handed over, too."""
        for signer in set(signers) - self._signers:
            self._signers.add(signer)
            for path, dummy, handover in walk_handovers(self._vault, self._path_of, self._to_id, signer):
                for share in handover.shares:
                    self._paths.setdefault(share.place, []).append(path)

    def find(self, place: Place) -> Iterator[tuple[str, bytes, HandedShare]]:
        """Each share of this place, with the signer's ID and the statement."""
        for path in self._paths.get(place, ()):
            envelope, shares = self._open(path)
            yield path.split("/")[3], envelope, shares[place]

    def read(self, places: Iterable[Place]) -> dict[str, list[bytes]]:
        """By signer the statements that have shares of these places."""
        wanted = dict.fromkeys(path for place in places for path in self._paths.get(place, ()))
        statements: dict[str, list[bytes]] = {}
        for path in wanted:
            statements.setdefault(path.split("/")[3], []).append(self._open(path)[0])
        return statements

    def _read(self, path: str) -> tuple[bytes, dict[Place, HandedShare]]:
        envelope = self._vault.read([path])[path]
        return envelope, {share.place: share for share in Handover.read_unverified(envelope).shares}
