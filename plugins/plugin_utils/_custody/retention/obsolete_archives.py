# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find obsolete archives: sealed keys that no handover can move to the current agents, of keys since archived again.

Here an agent counts as lost only if the inventory reports it. Absence notes and failed proofs never count, because an
archiver can cause both. Nothing in this file reads the vault.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, field

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._pki.statements.quorum import would_reach_quorum
from ..membership.roster import Roster


@dataclass(frozen=True)
class ObsoleteArchive:
    """One sealed copy of a key, of which each revision in use has a recovery group that has lost its quorum.

    Attributes:
        revisions: All valid revisions that refer to the sealed key.
        in_use: The revisions that are not superseded.
        replacement: The latest revision in use with another sealed key, whose groups each have at least the
            inventory's threshold, and a quorum of current agents.
    """

    key_id: str
    sealed_key: str
    revisions: tuple[Record, ...] = field(repr=False)
    in_use: tuple[Record, ...] = field(repr=False)
    replacement: Record = field(repr=False)

    def list_old_agents(self) -> list[tuple[str, RecordedAgent]]:
        """Return the group name and the recovery agent for each holder of a secret share of this old copy of a key.

        Versions of the key's archive record that a later change of agents has replaced are ignored.
        """
        agents = []
        for revision in self.in_use:
            for group in revision.groups:
                for agent in group.agents:
                    agents.append((group.name, agent))
        return agents


def find(
    valid: Sequence[Record], in_use: Sequence[Record], missing: Set[str], roster: Roster
) -> Iterator[ObsoleteArchive]:
    """Yield the obsolete encrypted copies of a private key that was archived more than once.

    A copy is obsolete if too many of the recovery agents who hold its secret shares are reported as lost, and another
    copy can be recovered.

    Args:
        valid: All valid versions of the key's archive record.
        in_use: The versions that no later change of agents has replaced.
        missing: The vault paths of the key's encrypted copies and shares that are absent or damaged.
        roster: The recovery agents in the inventory.
    """
    sealed_keys = list(dict.fromkeys(revision.sealed_key for revision in in_use))
    if len(sealed_keys) < 2:
        return
    replacements = [revision for revision in in_use if _is_usable_replacement(revision, missing, roster)]
    if not replacements:
        return

    for sealed_key in sealed_keys:
        own_in_use = tuple(revision for revision in in_use if revision.sealed_key == sealed_key)
        if all(has_lost_quorum(revision, roster) for revision in own_in_use):
            own_valid = tuple(revision for revision in valid if revision.sealed_key == sealed_key)
            yield ObsoleteArchive(own_in_use[0].key_id, sealed_key, own_valid, own_in_use, replacements[-1])


def is_emptied(revision: Record, others: Sequence[Record], missing: Set[str]) -> bool:
    """Return whether a group has no share left, and a later revision has that group complete and the others unchanged.

    A merge leaves this if it restores a finished resharing without its statements (diverged_handovers.py). No change of
    agents can start from such a revision. It is not superseded, because nothing proves that the later one is genuine.
    """
    remaining = [group for group in revision.groups if not _list_share_paths(group) <= missing]
    if len(remaining) == len(revision.groups):
        return False
    names = [group.name for group in revision.groups]
    for later in others:
        is_later = later.number > revision.number and later.sealed_key == revision.sealed_key
        if not is_later or [group.name for group in later.groups] != names:
            continue
        is_complete = all(missing.isdisjoint(_list_share_paths(group)) for group in later.groups)
        if is_complete and all(group in later.groups for group in remaining):
            return True
    return False


def _list_share_paths(group: RecordedGroup) -> set[str]:
    return {paths.share(agent.agent_id, agent.share) for agent in group.agents}


def has_lost_quorum(revision: Record, roster: Roster) -> bool:
    """Return whether any recovery group in a key's archive record has too few agents left to recover the key.

    An agent counts as gone only if the inventory (``roster``) reports them as lost.
    """
    for group in revision.groups:
        remaining = [agent for agent in group.agents if not roster.is_reported_lost(group.name, agent)]
        if not would_reach_quorum(group, remaining):
            return True
    return False


def list_current_agents(group: RecordedGroup, roster: Roster) -> list[RecordedAgent]:
    """Return the agents of a recovery group who are still in the inventory (``roster``) and can approve a recovery."""
    return [agent for agent in group.agents if roster.find(agent) and not roster.is_lost(group.name, agent)]


def _is_usable_replacement(revision: Record, missing: Set[str], roster: Roster) -> bool:
    """Return whether the copy of a key in this archive record is recoverable, so that older copies are unnecessary.

    Each of its recovery groups must require at least as many approvals as the inventory (``roster``) configures, and
    have a quorum of current agents with intact secret shares. ``missing`` has the vault paths of the encrypted keys and
    shares that are absent or damaged.
    """
    if paths.sealed_key(revision.sealed_key) in missing:
        return False
    for group in revision.groups:
        if not roster.meets_threshold(group):
            return False
        current = list_current_agents(group, roster)
        holders = [agent for agent in current if paths.share(agent.agent_id, agent.share) not in missing]
        if not would_reach_quorum(group, holders):
            return False
    return True
