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

#: The kinds of statements below ``approvals/`` that are handovers.
_HANDED = ("handover", "replacement")
#: Key ID, number of the revision, name of the group.
_Place = tuple[str, int, str]


class Coverage:
    """What lies open in a vault beside ``shares/``, read once."""

    def __init__(self, vault: Vault, ignored_paths: Set[str] = frozenset()) -> None:
        """
        Args:
            without: paths that count as destroyed.

        Raises:
            VaultForbidden: this credential may not read approvals.
        """
        self._vault = vault
        self._messages = OpenMessages(vault, ignored_paths)

    def find_open(
        self, records: Mapping[str, Iterable[Record]], ignored_paths: Set[str] = frozenset()
    ) -> dict[str, str]:
        """Of these keys, those that are not covered, and the group by which they open.

        Args:
            without: paths that count as destroyed.
        """
        revisions_by_key = {key_id: list(revisions) for key_id, revisions in records.items()}
        existing = self._vault.exists(_iter_object_paths(revisions_by_key, ignored_paths))

        exposed = {}
        for key_id, revisions in revisions_by_key.items():
            group_name = self._find_group(revisions, existing)
            if group_name:
                exposed[key_id] = group_name
        return exposed

    def _find_group(self, revisions: list[Record], existing: frozenset[str]) -> str | None:
        exposed_by_share_set: dict[tuple[str, str, tuple[str, ...]], set[str]] = {}
        for revision in revisions:
            share_paths = _list_shares(revision)
            for group in revision.groups:
                # Shares that were created at different times cannot be combined.
                share_set = (revision.sealed_key, group.kek_id, tuple(group.share_digests))
                exposed = exposed_by_share_set.setdefault(share_set, set())
                exposed.update(self._messages.find_open(revision, group))
                for agent in group.agents:
                    if share_paths[group.name, agent.agent_id] in existing:
                        exposed.add(agent.share_digest)

                has_quorum = len(exposed) >= group.threshold or self._messages.has_new_group(revision, group)
                if has_quorum and paths.sealed_key(revision.sealed_key) in existing:
                    return group.name
        return None


def _iter_object_paths(revisions_by_key: Mapping[str, list[Record]], ignored_paths: Set[str]) -> Iterator[str]:
    """Yield the vault paths of the revisions' sealed keys, and of their shares without the post-quantum layer."""
    for revisions in revisions_by_key.values():
        for revision in revisions:
            object_paths = set(_list_shares(revision).values())
            object_paths.add(paths.sealed_key(revision.sealed_key))
            yield from object_paths - ignored_paths


def _list_shares(revision: Record) -> dict[tuple[str, str], str]:
    """By group and agent ID, where the share is without the layer."""
    share_paths = {}
    for group in revision.groups:
        for agent in group.agents:
            share_paths[group.name, agent.agent_id] = paths.share(agent.agent_id, agent.share)
    return share_paths


class OpenMessages:
    """Shares without the layer in what agents have signed, read once. They are ciphertext, so in doubt they count.

    Args:
        without: paths that count as destroyed.

    Raises:
        VaultForbidden: this credential may not read approvals.
    """

    def __init__(self, vault: Vault, ignored_paths: Set[str]) -> None:
        #: Key ID, agent ID and group.
        self._released: set[tuple[str, str, str]] = set()
        #: Digests of shares that are for good whose they are now.
        self._copies: set[str] = set()
        #: By place and by who has signed it for whom, how many; shares of others are among them.
        self._helping: dict[_Place, Counter[tuple[str, str]]] = {}
        #: The same of new groups: who has got a share, and the threshold.
        self._made: dict[_Place, dict[tuple[str, str], tuple[set[str], int]]] = {}

        for path, envelope in _walk(vault, ignored_paths):
            # The subject is the receiving agent of a handover, or the key of an approval.
            _prefix, kind, subject_id, signer_id, _number = path.split("/")
            with contextlib.suppress(FormatError):  # other or malformed statements release nothing
                if kind in _HANDED:
                    self._add_handover(subject_id, signer_id, Handover.read_unverified(envelope))
                else:
                    self._add_approval(subject_id, signer_id, Approval.read_unverified(envelope))

    def _add_approval(self, key_id: str, signer_id: str, approval: Approval) -> None:
        """Index the shares without the post-quantum layer in the approval of a recovery."""
        for share in approval.shares:
            if not share.message_digest:
                self._released.add((key_id, signer_id, share.group))

    def _add_handover(self, to_id: str, signer_id: str, handover: Handover) -> None:
        # A release contains the signer's own share; a release to a new group's prover also has those of other agents.
        owner_id = signer_id if handover.recipient_id else handover.agent_id
        for share in handover.shares:
            if share.message_digest:
                continue
            self._released.add((share.key_id, owner_id, share.group))
            if handover.recipient_id:
                counts = self._helping.setdefault(share.place, Counter())
                counts[to_id, signer_id] += 1
                continue

            self._copies.add(share.digest)
            if isinstance(handover.successor, NewGroup):
                resharings = self._made.setdefault(share.place, {})
                resharing_key = (handover.agent_id, signer_id)
                if resharing_key not in resharings:
                    resharings[resharing_key] = (set(), handover.successor.threshold)
                agent_ids, _threshold = resharings[resharing_key]
                agent_ids.add(to_id)

    def find_open(self, revision: Record, group: RecordedGroup) -> set[str]:
        """The shares of this group that lie open, by the digests of their values; others by a number."""
        exposed = set()
        for agent in group.agents:
            if (revision.key_id, agent.agent_id, group.name) in self._released or agent.share in self._copies:
                exposed.add(agent.share_digest)

        # One share from each signer is the signer's own; any further ones were forwarded from other agents.
        counts = self._helping.get((revision.key_id, revision.number, group.name), Counter())
        forwarded = sum(count - 1 for count in counts.values())
        for number in range(forwarded):
            exposed.add(f"{revision.number} {number}")
        return exposed

    def has_new_group(self, revision: Record, group: RecordedGroup) -> bool:
        """Whether enough shares of a new group in this one's place lie open, also when it has never got that place."""
        resharings = self._made.get((revision.key_id, revision.number, group.name), {})
        return any(len(agent_ids) >= threshold for agent_ids, threshold in resharings.values())


def find_holding(vault: Vault, key_ids: Set[str]) -> dict[str, list[str]]:
    """By key ID, the paths of the statements that hold encrypted shares of it, with or without the layer."""
    statement_paths: dict[str, list[str]] = {}
    for path, envelope in _walk(vault, frozenset()):
        kind, subject_id = path.split("/")[1:3]
        with contextlib.suppress(FormatError):  # a malformed statement hands nothing over
            if kind in _HANDED:
                contained = {share.key_id for share in Handover.read_unverified(envelope).shares}
            else:
                contained = {subject_id}
            for key_id in contained & key_ids:
                statement_paths.setdefault(key_id, []).append(path)
    return statement_paths


def _walk(vault: Vault, ignored_paths: Set[str]) -> Iterator[tuple[str, bytes]]:
    """Paths and contents of what agents have signed about shares."""
    all_paths = paging.walk_paths(vault, "approvals/")
    selected = (path for path in all_paths if _may_contain_shares(path) and path not in ignored_paths)
    return paging.read_each(vault, selected, 100)


def _may_contain_shares(path: str) -> bool:
    """Return whether a path below ``approvals/`` has the form of a handover, a release or a recovery approval."""
    parts = path.split("/")
    if len(parts) != 5:
        return False
    # An approval's path has a key ID and an agent ID, which are equally long.
    return parts[1] in _HANDED or len(parts[2]) == len(parts[3])
