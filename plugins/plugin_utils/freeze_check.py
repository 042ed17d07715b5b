# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is wrong among the freezes and lifts of keys: told by key_archive_info, and in nobody's way."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import has_voted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.records import RecordProblem, RevisionOrProblem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault


def find_problems(
    vault: Vault, freezes_of: Mapping[str, Sequence[bytes]], walked: Mapping[str, Iterable[RevisionOrProblem]]
) -> dict[str, list[RecordProblem]]:
    """By key ID, the objects among the freezes and lifts of these keys that are none. No reader is stopped by them.

    Args:
        freezes_of: the freezes of each key, from ``freezes.read_contents``.
        walked: the revisions of the keys, from ``records.walk``.
    """
    return {
        key_id: [*_find_unreadable(key_id, contents), *_find_void(vault, key_id, contents, walked[key_id])]
        for key_id, contents in freezes_of.items()
        if contents
    }


def _find_unreadable(key_id: str, contents: Iterable[bytes]) -> Iterator[RecordProblem]:
    for freeze in (freeze_format.parse(key_id, *numbered) for numbered in enumerate(contents, start=1)):
        if not freeze.is_readable:
            yield RecordProblem(paths.freeze(key_id, freeze.number), freeze.reason)


def _find_void(
    vault: Vault, key_id: str, contents: Sequence[bytes], series: Iterable[RevisionOrProblem]
) -> Iterator[RecordProblem]:
    """The lifts that count for no revision."""
    # Not at the top: almost no run sees a frozen key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement

    freeze_id = freeze_format.freeze_id(key_id, contents)
    sound = [revision for revision in series if isinstance(revision, Record)]
    agents = [agent for revision in sound for group in revision.groups for agent in group.agents]
    places = {
        agent.agent_id: [paths.lift(key_id, freeze_id, agent.agent_id, n + 1) for n in range(freezes.MOST_LIFTS)]
        for agent in agents
    }
    try:
        objects = vault.read(path for names in places.values() for path in names)
    except VaultForbidden:
        return
    for agent_id, path in [(agent_id, path) for agent_id, names in places.items() for path in names if path in objects]:
        poll = lift_statement.make_poll(key_id, freeze_id, {agent_id: [objects[path]]})
        if not any(has_voted(agent, poll) for agent in agents):
            yield RecordProblem(path, "is no lift of these freezes by this agent, and does not count")
