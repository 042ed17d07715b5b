# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Statements in which agents have handed shares over without a post-quantum layer.

They are needed until another agent has the place that each of their shares is about. Who follows whom is in statements
without shares, which stay (handovers.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Set
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import retired_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Key ID, number of the revision, name of the group, and ID of the agent who leaves or is lost; empty: the whole group.
Seat = tuple[str, int, str, str]

_FOLDERS = ("approvals/handover/", "approvals/replacement/")


@dataclass(frozen=True)
class Handed:
    """What such a statement has.

    Attributes:
        seats: the places that it is about.
        copies: digests of the shares that are for good whose they are now.
    """

    seats: frozenset[Seat]
    copies: frozenset[str]


def read(vault: Vault, with_layer: bool) -> dict[str, Handed]:
    """Each such statement by its path; ``with_layer`` adds those whose shares have the layer.

    The places of retired revisions are left out, because nobody needs their shares.
    """
    handed = _read_all(vault, with_layer)
    retired = retired_revisions.find_marked(vault, {seat[:2] for each in handed.values() for seat in each.seats})
    remaining = {}
    for path, each in handed.items():
        if seats := frozenset(seat for seat in each.seats if seat[:2] not in retired):
            remaining[path] = Handed(seats, each.copies)
    return remaining


def list_obsolete(vault: Vault, retiring: Iterable[Record]) -> list[str]:
    """Return the paths of the statements whose shares all belong to these revisions, or to retired ones."""
    numbers = {(revision.key_id, revision.number) for revision in retiring}
    handed = {path: {seat[:2] for seat in each.seats} for path, each in _read_all(vault, with_layer=True).items()}
    concerned = {path: revisions - numbers for path, revisions in handed.items() if revisions & numbers}
    retired = retired_revisions.find_marked(vault, set[tuple[str, int]]().union(*concerned.values()))
    return [path for path, others in concerned.items() if others <= retired]


def _read_all(vault: Vault, with_layer: bool) -> dict[str, Handed]:
    handed: dict[str, Handed] = {}
    for path, envelope in (item for folder in _FOLDERS for item in paging.walk_objects(vault, folder)):
        with contextlib.suppress(FormatError):  # it hands nothing over
            handover = Handover.read_unverified(envelope)
            bare = [share for share in handover.shares if not share.message_digest]
            if bare or (with_layer and handover.shares):
                left_id = "" if isinstance(handover.successor, NewGroup) else handover.agent_id
                handed[path] = Handed(
                    frozenset((*share.place, left_id) for share in handover.shares),
                    frozenset(share.digest for share in bare if not handover.recipient_id),
                )
    return handed


def list_taken(revision: Record, replaced: Set[str]) -> Iterator[Seat]:
    """The places of a revision that others have now.

    Args:
        replaced: paths of the shares that others have replaced.
    """
    for group in revision.groups:
        gone = [agent for agent in group.agents if paths.share(agent.agent_id, agent.share) in replaced]
        left_ids = [*(agent.agent_id for agent in gone), *([""] if len(gone) == len(group.agents) else [])]
        yield from ((revision.key_id, revision.number, group.name, left_id) for left_id in left_ids)


def list_seated(revision: Record, handed: Set[Seat]) -> Iterator[RecordedAgent]:
    """The agents of a revision whose places, or whose whole group's, are among these."""
    for group in revision.groups:
        place = (revision.key_id, revision.number, group.name)
        yield from (agent for agent in group.agents if handed & {(*place, agent.agent_id), (*place, "")})
