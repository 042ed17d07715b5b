# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Finds archives that no handover can move to today's agents, of keys that have since been archived again.

Only the inventory makes an agent lost here. Notes about absent agents and failed proofs never do, because an archiver
can cause both. Nothing in this file reads the vault.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import could_agree
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Roster


@dataclass(frozen=True)
class ObsoleteArchive:
    """One sealed key of a key. Each of its revisions in use has a group that has lost its quorum.

    Attributes:
        revisions: all valid revisions that name the sealed key.
        in_use: those that are not superseded.
        replacement: the latest revision in use with another sealed key, whose groups have at least the inventory's
            thresholds, and a quorum of today's agents each.
    """

    key_id: str
    sealed_key: str
    revisions: tuple[Record, ...] = field(repr=False)
    in_use: tuple[Record, ...] = field(repr=False)
    replacement: Record = field(repr=False)

    def list_old_agents(self) -> list[tuple[str, RecordedAgent]]:
        """Return each agent of the revisions in use, with the name of their group."""
        agents = []
        for revision in self.in_use:
            for group in revision.groups:
                for agent in group.agents:
                    agents.append((group.name, agent))
        return agents


def find(
    valid: Sequence[Record], in_use: Sequence[Record], missing: Set[str], roster: Roster
) -> Iterator[ObsoleteArchive]:
    """Yield the obsolete archives of one key.

    Args:
        missing: the paths of its sealed keys and shares that are absent or damaged.
    """
    sealed_keys = list(dict.fromkeys(revision.sealed_key for revision in in_use))
    if len(sealed_keys) < 2:
        return
    replacements = [revision for revision in in_use if _can_replace(revision, missing, roster)]
    if not replacements:
        return

    for sealed_key in sealed_keys:
        own_in_use = tuple(revision for revision in in_use if revision.sealed_key == sealed_key)
        if all(has_lost_quorum(revision, roster) for revision in own_in_use):
            own_valid = tuple(revision for revision in valid if revision.sealed_key == sealed_key)
            yield ObsoleteArchive(own_in_use[0].key_id, sealed_key, own_valid, own_in_use, replacements[-1])


def has_lost_quorum(revision: Record, roster: Roster) -> bool:
    """Return whether so many agents of one group are lost that the others cannot hand it over."""
    for group in revision.groups:
        remaining = [agent for agent in group.agents if not roster.is_reported_lost(group.name, agent)]
        if not could_agree(group, remaining):
            return True
    return False


def list_current_agents(group: RecordedGroup, roster: Roster) -> list[RecordedAgent]:
    """Return the agents of a recorded group who are in the inventory and can approve."""
    return [agent for agent in group.agents if roster.find(agent) and not roster.is_lost(group.name, agent)]


def _can_replace(revision: Record, missing: Set[str], roster: Roster) -> bool:
    if paths.sealed_key(revision.sealed_key) in missing:
        return False
    for group in revision.groups:
        if not roster.has_threshold(group):
            return False
        current = list_current_agents(group, roster)
        holders = [agent for agent in current if paths.share(agent.agent_id, agent.share) not in missing]
        if not could_agree(group, holders):
            return False
    return True
