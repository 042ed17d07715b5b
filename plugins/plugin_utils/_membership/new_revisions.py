# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""New revisions of records, with the same sealed key and other agents."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.handover_completion import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound


@dataclass(frozen=True)
class Change:
    """What changes in revisions.

    Attributes:
        is_concerned: whether a revision is one of those that are to change.
        replace: its new groups, the old ones where something is missing; and by their paths the shares that these need.
        key_detail, detail: what the event says of each key, and of all.
    """

    is_concerned: Callable[[Record], bool]
    replace: Callable[[Record], tuple[tuple[RecordedGroup, ...], Mapping[str, bytes]]]
    key_detail: str
    detail: str


def make_agent(
    agent: RecoveryAgent, wrapping_certificate: bytes, share_digest: str = "", share: str = ""
) -> RecordedAgent:
    """An agent as a record names it."""
    return RecordedAgent(
        name=agent.name,
        agent_id=agent.agent_id,
        encryption_certificate=agent.encryption_certificate,
        signing_certificate=agent.signing_certificate,
        share_digest=share_digest,
        share=share,
        wrapping_certificate=wrapping_certificate,
    )


def plan(sound: Sound, present: Sound, change: Change) -> tuple[list[Row], list[Record], dict[str, bytes]]:
    """A row for each revision that is concerned and not done yet; the new revisions; and their shares by path."""
    known = {
        key_id: [_list_shares(revision.sealed_key, revision.groups) for revision in sound[key_id]] for key_id in present
    }
    rows: list[Row] = []
    new: list[Record] = []
    objects: dict[str, bytes] = {}
    for key_id in present:
        for revision in filter(change.is_concerned, sound[key_id]):
            succeeded, messages = change.replace(revision)
            is_new = succeeded != revision.groups
            # A revision that names the successor with another share was written by somebody else and completes nothing.
            is_done = is_new and _list_shares(revision.sealed_key, succeeded) in known[key_id]
            if is_done or (not is_new and revision not in present[key_id]):
                continue
            if is_new:
                new.append(replace(revision, groups=succeeded))
                objects.update(messages)
            rows.append(_make_row(revision, is_new))
    return rows, new, objects


def _list_shares(sealed_key: str, groups: Iterable[RecordedGroup]) -> list[str]:
    """What a revision opens, and by which shares."""
    return [sealed_key, *(f"{agent.agent_id}/{agent.share}" for group in groups for agent in group.agents)]


def _make_row(revision: Record, is_new: bool) -> Row:
    return {
        "key_id": revision.key_id,
        "record": revision.number,
        "key_owner": revision.key_owner,
        "host": revision.host,
        "place": revision.place,
        "usage": revision.usage,
        "state": "completed" if is_new else "missing",
        "changed": is_new,
    }
