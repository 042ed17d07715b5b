# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine the archived keys whose shares stay safe if RSA and ECDH are broken: those with the post-quantum layer.

That protects an ML-KEM key or a disk key. Any other key could then be computed from the public key in its record.

A share that is stored without that layer is called *exposed* here, although it is still encrypted with RSA or ECDH.

Invariant: a key counts as covered only if fewer than m shares of each of its key-encryption keys are exposed in this
vault. The same share can be stored several times: below ``shares/``, in revisions with different agents, in the
approval of an earlier recovery, and in a handover. It is identified by the digest of its values.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Set

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._pki.statements.approval_statement import Approval
from ....module_utils._pki.statements.handover_statement import Handover
from ....module_utils._pki.statements.successors import NewGroup
from ..._state.vault import paging
from ..._state.vault.contract import Vault

#: The kinds of statements below ``approvals/`` that are handovers.
_HANDOVER_KINDS = ("handover", "replacement")
#: The key ID, the revision number and the group name.
_GroupRef = tuple[str, int, str]


class Coverage:
    """Finds the keys that lack post-quantum protection. The agents' statements are read once.

    Args:
        ignored_paths: Vault paths of statements that count as destroyed.

    Raises:
        VaultForbidden: The credential may not read approvals.
    """

    def __init__(self, vault: Vault, ignored_paths: Set[str] = frozenset()) -> None:
        """Index the key shares in the agents' signed statements that lack post-quantum encryption.

        Statements at the vault paths in ``ignored_paths`` count as destroyed.
        """
        self._vault = vault
        self._statement_shares = ExposedStatementShares(vault, ignored_paths)

    def find_unprotected_keys(
        self, records: Mapping[str, Iterable[Record]], ignored_paths: Set[str] = frozenset()
    ) -> dict[str, str]:
        """Find the archived keys for which a quorum of secret shares is stored without post-quantum encryption.

        Return, by key ID, the name of the recovery group that has these shares. Other keys are left out.

        Args:
            records: The archive records of the keys to check, by key ID.
            ignored_paths: Vault paths of encrypted keys and shares to treat as already destroyed.
        """
        revisions_by_key = {key_id: list(revisions) for key_id, revisions in records.items()}
        existing = self._vault.exists(_iter_object_paths(revisions_by_key, ignored_paths))

        exposed = {}
        for key_id, revisions in revisions_by_key.items():
            group_name = self._find_unprotected_group(revisions, existing)
            if group_name:
                exposed[key_id] = group_name
        return exposed

    def _find_unprotected_group(self, revisions: list[Record], existing: frozenset[str]) -> str | None:
        """Return the name of a recovery group whose shares without post-quantum encryption can recover a key, or None.

        ``revisions`` are the key's archive records. ``existing`` has the vault paths of the encrypted keys that exist,
        and of the shares that exist without post-quantum encryption.
        """
        exposed_by_share_set: dict[tuple[str, str, tuple[str, ...]], set[str]] = {}
        for revision in revisions:
            share_paths = _list_share_paths(revision)
            for group in revision.groups:
                # Shares that were created at different times cannot be combined.
                share_set = (revision.sealed_key, group.kek_id, tuple(group.share_digests))
                exposed = exposed_by_share_set.setdefault(share_set, set())
                exposed.update(self._statement_shares.find_exposed(revision, group))
                for agent in group.agents:
                    if share_paths[group.name, agent.agent_id] in existing:
                        exposed.add(agent.share_digest)

                has_quorum = len(exposed) >= group.threshold or self._statement_shares.has_exposed_resharing(
                    revision, group
                )
                if has_quorum and paths.sealed_key(revision.sealed_key) in existing:
                    return group.name
        return None


def _iter_object_paths(revisions_by_key: Mapping[str, list[Record]], ignored_paths: Set[str]) -> Iterator[str]:
    """Yield the vault paths of the encrypted keys in these archive records, and of their secret shares.

    A share's path is the one that it has without post-quantum encryption. ``ignored_paths`` are left out.
    """
    for revisions in revisions_by_key.values():
        for revision in revisions:
            object_paths = set(_list_share_paths(revision).values())
            object_paths.add(paths.sealed_key(revision.sealed_key))
            yield from object_paths - ignored_paths


def _list_share_paths(revision: Record) -> dict[tuple[str, str], str]:
    """Return the vault path that each key share in an archive record has without post-quantum encryption.

    The paths are indexed by the recovery group's name and the agent ID.
    """
    share_paths = {}
    for group in revision.groups:
        for agent in group.agents:
            share_paths[group.name, agent.agent_id] = paths.share(agent.agent_id, agent.share)
    return share_paths


class ExposedStatementShares:
    """An index of the shares without the post-quantum layer in the agents' approvals, handovers and releases.

    The shares are encrypted and cannot be identified with certainty, so in case of doubt a share counts.

    Args:
        ignored_paths: Vault paths of statements that count as destroyed.

    Raises:
        VaultForbidden: The credential may not read approvals.
    """

    def __init__(self, vault: Vault, ignored_paths: Set[str]) -> None:
        """Read the agents' signed statements, and index the key shares in them that lack post-quantum encryption.

        Statements at the vault paths in ``ignored_paths`` count as destroyed.
        """
        #: The key ID, agent ID and group name of each exposed share.
        self._released: set[tuple[str, str, str]] = set()
        #: The digests of the exposed shares that their receiving agents keep.
        self._kept_digests: set[str] = set()
        #: By recorded group, then by receiver and signer, the number of released shares. Some may be of other agents.
        self._release_counts: dict[_GroupRef, Counter[tuple[str, str]]] = {}
        #: By recorded group, then by new group ID and signer, the new agents with an exposed share, and the threshold.
        self._resharings: dict[_GroupRef, dict[tuple[str, str], tuple[set[str], int]]] = {}

        for path, envelope in _walk_statements(vault, ignored_paths):
            # The subject is the receiving agent of a handover, or the key of an approval.
            _prefix, kind, subject_id, signer_id, _number = path.split("/")
            with contextlib.suppress(FormatError):  # other or malformed statements release nothing
                if kind in _HANDOVER_KINDS:
                    self._add_handover(subject_id, signer_id, Handover.read_unverified(envelope))
                else:
                    self._add_approval(subject_id, signer_id, Approval.read_unverified(envelope))

    def _add_approval(self, key_id: str, signer_id: str, approval: Approval) -> None:
        """Index the key shares that lack post-quantum encryption in an agent's approval of a key recovery."""
        for share in approval.shares:
            if not share.message_digest:
                self._released.add((key_id, signer_id, share.group))

    def _add_handover(self, to_id: str, signer_id: str, handover: Handover) -> None:
        """Index the key shares that lack post-quantum encryption in a signed transfer between recovery agents.

        ``signer_id`` is the ID of the sending agent, and ``to_id`` that of the receiving agent.
        """
        # A release contains the signer's own share; a release to a new group's prover also has those of other agents.
        owner_id = signer_id if handover.recipient_id else handover.agent_id
        for share in handover.shares:
            if share.message_digest:
                continue
            self._released.add((share.key_id, owner_id, share.group))
            if handover.recipient_id:
                counts = self._release_counts.setdefault(share.group_ref, Counter())
                counts[to_id, signer_id] += 1
                continue

            self._kept_digests.add(share.digest)
            if isinstance(handover.successor, NewGroup):
                resharings = self._resharings.setdefault(share.group_ref, {})
                resharing_key = (handover.agent_id, signer_id)
                if resharing_key not in resharings:
                    resharings[resharing_key] = (set(), handover.successor.threshold)
                agent_ids, _threshold = resharings[resharing_key]
                agent_ids.add(to_id)

    def find_exposed(self, revision: Record, group: RecordedGroup) -> set[str]:
        """Find a recovery group's secret shares that agents have sent to others without post-quantum encryption.

        ``revision`` is the archive record of the key that the shares protect. Return one string per share, so that they
        can be counted: the digest of the share's values, or a serial number if it is unknown whose share it is.
        """
        exposed = set()
        for agent in group.agents:
            if (revision.key_id, agent.agent_id, group.name) in self._released or agent.share in self._kept_digests:
                exposed.add(agent.share_digest)

        # One share from each signer is the signer's own; any further ones were forwarded from other agents.
        counts = self._release_counts.get((revision.key_id, revision.number, group.name), Counter())
        forwarded = sum(count - 1 for count in counts.values())
        for number in range(forwarded):
            exposed.add(f"{revision.number} {number}")
        return exposed

    def has_exposed_resharing(self, revision: Record, group: RecordedGroup) -> bool:
        """Return whether a quorum of new key shares was sent without post-quantum encryption to replace this group.

        New shares are created when a recovery group gets other agents or another threshold. Such a change counts even
        if it is unfinished.
        """
        resharings = self._resharings.get((revision.key_id, revision.number, group.name), {})
        return any(len(agent_ids) >= threshold for agent_ids, threshold in resharings.values())


def find_statements_with_shares(vault: Vault, key_ids: Set[str]) -> dict[str, list[str]]:
    """Return, by key ID, the vault paths of the agents' signed statements that contain encrypted shares of the key.

    These are approvals of recoveries, and transfers of shares between recovery agents.
    """
    statement_paths: dict[str, list[str]] = {}
    for path, envelope in _walk_statements(vault, frozenset()):
        kind, subject_id = path.split("/")[1:3]
        with contextlib.suppress(FormatError):  # a malformed statement hands nothing over
            if kind in _HANDOVER_KINDS:
                contained = {share.key_id for share in Handover.read_unverified(envelope).shares}
            else:
                contained = {subject_id}
            for key_id in contained & key_ids:
                statement_paths.setdefault(key_id, []).append(path)
    return statement_paths


def _walk_statements(vault: Vault, ignored_paths: Set[str]) -> Iterator[tuple[str, bytes]]:
    """Yield the vault path and DSSE envelope of each signed statement by an agent that may contain key shares."""
    all_paths = paging.walk_paths(vault, paths.APPROVALS)
    selected = (path for path in all_paths if _may_contain_shares(path) and path not in ignored_paths)
    return paging.read_each(vault, selected, 100)


def _may_contain_shares(path: str) -> bool:
    """Return whether a vault path below ``approvals/`` looks like that of a statement with encrypted key shares.

    Such statements are approvals of recoveries, and transfers of shares between recovery agents.
    """
    parts = path.split("/")
    if len(parts) != 5:
        return False
    # An approval's path has a key ID and an agent ID, which are equally long.
    return parts[1] in _HANDOVER_KINDS or len(parts[2]) == len(parts[3])
