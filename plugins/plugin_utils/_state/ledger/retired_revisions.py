# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the revisions that were retired because their group had lost its quorum (retention/revision_retirement.py).

The agents of a retired revision have no vote in decisions, so a forged marker must not retire a revision. It counts as
retired only if it is marked and none of its groups has enough shares left. Only the duty ``destroyer`` can cause that.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record
from ..vault.contract import Vault
from . import stored_shares
from .entries import notes

_FORMAT = "keyops-retired-revision/1"


def mark(vault: Vault, revisions: Iterable[Record], decision_id: str) -> None:
    """Mark these archive record revisions as retired in the vault, because their secret shares were destroyed.

    ``decision_id`` identifies the recovery agents' vote that authorized this.
    """
    objects = {}
    for revision in revisions:
        content = notes.dump(_FORMAT, key_id=revision.key_id, sealed_key=revision.sealed_key, decision_id=decision_id)
        objects[paths.retired_revision(revision.key_id, revision.number)] = content
    vault.create(objects)


def find_marked(vault: Vault, revisions: Iterable[tuple[str, int]]) -> set[tuple[str, int]]:
    """Return the given (key ID, archive record revision) pairs that are marked as retired, with shares destroyed."""
    pairs_by_path = {paths.retired_revision(key_id, number): (key_id, number) for key_id, number in revisions}
    if not pairs_by_path:
        return set()
    # The markers are read, not only tested for existence, so that letters to agents include them.
    markers = vault.read(pairs_by_path)
    return {pairs_by_path[path] for path in markers}


def find(vault: Vault, valid: Mapping[str, Sequence[Record]]) -> dict[str, frozenset[int]]:
    """Return, by key ID, the numbers of the archive record revisions that are retired; other keys are left out.

    A revision is retired if it is marked as such, and none of its recovery groups has enough secret shares left.
    """
    # Only a key that has been sealed more than once can have a retired revision.
    candidates = {}
    for key_id, revisions in valid.items():
        if len(revisions) <= 1:
            continue
        for revision in revisions:
            if any(other.sealed_key != revision.sealed_key for other in revisions):
                candidates[key_id, revision.number] = revision

    marked = [candidates[pair] for pair in find_marked(vault, candidates)]
    stored = _find_stored_shares(vault, marked)
    retired: dict[str, frozenset[int]] = {}
    for revision in marked:
        if not _has_enough_shares(revision, stored):
            retired[revision.key_id] = retired.get(revision.key_id, frozenset()) | {revision.number}
    return retired


def list_share_paths(revisions: Iterable[Record]) -> set[str]:
    """Return the vault paths of all secret shares that these archive records name.

    These are the ``shares/`` paths, not those of copies with additional post-quantum encryption.
    """
    share_paths = set()
    for revision in revisions:
        for group in revision.groups:
            for agent in group.agents:
                share_paths.add(paths.share(agent.agent_id, agent.share))
    return share_paths


def _find_stored_shares(vault: Vault, revisions: Sequence[Record]) -> frozenset[str]:
    """Return the paths of these archive records' secret shares that still exist, as far as the duty may know."""
    if not revisions:
        return frozenset()
    try:
        return stored_shares.find(vault, list_share_paths(revisions))
    except vault.tolerated_refusal:  # an agent sees only their own shares, and carries out no decision
        return frozenset()


def _has_enough_shares(revision: Record, stored: frozenset[str]) -> bool:
    """Return whether any recovery group of an archive record has enough secret shares among the ``stored`` paths."""
    for group in revision.groups:
        share_count = sum(paths.share(agent.agent_id, agent.share) in stored for agent in group.agents)
        if share_count >= group.threshold:
            return True
    return False
