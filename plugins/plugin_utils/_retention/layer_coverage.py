# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which archived keys are safe when RSA and ECDH fall: those whose shares have the post-quantum layer.

Invariant: a key counts as covered only when fewer than m shares of each of its key-encryption keys are in this vault
without the layer. The same share can be there several times: below ``shares/``, in revisions with different agents, in
the approval of an old recovery, and in what an agent handed over. It is known by the digest of its values.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Set

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_HANDED = ("handover", "replacement")
#: Key ID, number of the revision, name of the group.
_Place = tuple[str, int, str]


class Coverage:
    """What lies open in a vault beside ``shares/``, read once."""

    def __init__(self, vault: Vault, without: Set[str] = frozenset()) -> None:
        """
        Args:
            without: paths that count as destroyed.

        Raises:
            VaultForbidden: this credential may not read approvals.
        """
        self._vault = vault
        self._messages = OpenMessages(vault, without)

    def find_open(self, records: Mapping[str, Iterable[Record]], without: Set[str] = frozenset()) -> dict[str, str]:
        """Of these keys, those that are not covered, and the group by which they open.

        Args:
            without: paths that count as destroyed.
        """
        series = {key_id: list(revisions) for key_id, revisions in records.items()}
        existing = self._vault.exists(
            path
            for revisions in series.values()
            for revision in revisions
            for path in {paths.sealed_key(revision.sealed_key), *_list_shares(revision).values()} - without
        )
        return {
            key_id: group for key_id, revisions in series.items() if (group := self._find_group(revisions, existing))
        }

    def _find_group(self, revisions: list[Record], existing: frozenset[str]) -> str | None:
        lying_open: dict[tuple[str, str, tuple[str, ...]], set[str]] = {}
        for revision in revisions:
            plain = _list_shares(revision)
            for group in revision.groups:
                # Shares that were made at different times open nothing together.
                shares = lying_open.setdefault((revision.sealed_key, group.kek_id, tuple(group.share_digests)), set())
                shares.update(self._messages.find_open(revision, group))
                shares.update(
                    agent.share_digest for agent in group.agents if plain[group.name, agent.agent_id] in existing
                )
                is_open = len(shares) >= group.threshold or self._messages.has_new_group(revision, group)
                if is_open and paths.sealed_key(revision.sealed_key) in existing:
                    return group.name
        return None


def _list_shares(revision: Record) -> dict[tuple[str, str], str]:
    """By group and agent ID, where the share is without the layer."""
    return {
        (group.name, agent.agent_id): paths.share(agent.agent_id, agent.share)
        for group in revision.groups
        for agent in group.agents
    }


class OpenMessages:
    """Shares without the layer in what agents have signed, read once. They are ciphertext, so in doubt they count.

    Args:
        without: paths that count as destroyed.

    Raises:
        VaultForbidden: this credential may not read approvals.
    """

    def __init__(self, vault: Vault, without: Set[str]) -> None:
        #: Key ID, agent ID and group.
        self._released: set[tuple[str, str, str]] = set()
        #: Digests of shares that are for good whose they are now.
        self._copies: set[str] = set()
        #: By place and by who has signed it for whom, how many; shares of others are among them.
        self._helping: dict[_Place, Counter[tuple[str, str]]] = {}
        #: The same of new groups: who has got a share, and the threshold.
        self._made: dict[_Place, dict[tuple[str, str], tuple[set[str], int]]] = {}
        for path, envelope in _walk(vault, without):
            dummy, kind, key_id, agent_id, dummy2 = path.split("/")
            with contextlib.suppress(FormatError):  # it releases nothing
                if kind in _HANDED:
                    self._add_handover(key_id, agent_id, Handover.read_unverified(envelope))
                else:
                    bare = (share for share in Approval.read_unverified(envelope).shares if not share.message_digest)
                    self._released.update((key_id, agent_id, released.group) for released in bare)

    def _add_handover(self, to_id: str, signer_id: str, handover: Handover) -> None:
        # What helps to replace somebody is the signer's own share, and for the prover of a new group those of others.
        owner = signer_id if handover.recipient_id else handover.agent_id
        for share in (share for share in handover.shares if not share.message_digest):
            self._released.add((share.key_id, owner, share.group))
            if handover.recipient_id:
                self._helping.setdefault(share.place, Counter())[to_id, signer_id] += 1
            else:
                self._copies.add(share.digest)
                if isinstance(handover.successor, NewGroup):
                    made = self._made.setdefault(share.place, {})
                    made.setdefault((handover.agent_id, signer_id), (set(), handover.successor.threshold))[0].add(to_id)

    def find_open(self, revision: Record, group: RecordedGroup) -> set[str]:
        """The shares of this group that lie open, by the digests of their values; others by a number."""
        place = (revision.key_id, revision.number, group.name)
        known = {
            agent.share_digest
            for agent in group.agents
            if (revision.key_id, agent.agent_id, group.name) in self._released or agent.share in self._copies
        }
        more = sum(count - 1 for count in self._helping.get(place, Counter()).values())
        return known | {f"{revision.number} {number}" for number in range(more)}

    def has_new_group(self, revision: Record, group: RecordedGroup) -> bool:
        """Whether enough shares of a new group in this one's place lie open, also when it has never got that place."""
        made = self._made.get((revision.key_id, revision.number, group.name), {})
        return any(len(agent_ids) >= threshold for agent_ids, threshold in made.values())


def find_holding(vault: Vault, key_ids: Set[str]) -> dict[str, list[str]]:
    """By key ID, the paths of the statements that hold encrypted shares of it, with or without the layer."""
    holding: dict[str, list[str]] = {}
    for path, envelope in _walk(vault, frozenset()):
        kind, key_id = path.split("/")[1:3]
        with contextlib.suppress(FormatError):  # it hands nothing over
            named = (
                {share.key_id for share in Handover.read_unverified(envelope).shares} if kind in _HANDED else {key_id}
            )
            for found in named & key_ids:
                holding.setdefault(found, []).append(path)
    return holding


def _walk(vault: Vault, without: Set[str]) -> Iterator[tuple[str, bytes]]:
    """Paths and contents of what agents have signed about shares."""
    split = ((path, path.split("/")) for path in paging.walk_paths(vault, "approvals/") if path.count("/") == 4)
    wanted = (path for path, parts in split if parts[1] in _HANDED or len(parts[2]) == len(parts[3]))
    return paging.read_each(vault, (path for path in wanted if path not in without), 100)
