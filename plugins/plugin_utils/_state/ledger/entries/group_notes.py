# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the recovery groups that the playbook ``agents`` has recorded (docs/formats.md, "Recorded groups").

A note has no certificates, so it can stop a run but cannot choose a recipient. The last note under a name applies. If
it is damaged, the group counts as not recorded.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from .....module_utils._base.formats import canonical, paths
from ...vault import numbered
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-group/1"
_MEMBERS = ("name", "threshold", "agents", "declined", "pending")


@dataclass(frozen=True)
class Member:
    """A recovery agent, who is identified by their encryption key and their signing key."""

    agent_id: str
    signer_id: str
    name: str = field(compare=False)


@dataclass(frozen=True)
class Membership:
    """Who can recover the keys of a group."""

    name: str
    threshold: int
    members: frozenset[Member]


@dataclass(frozen=True)
class GroupNote:
    """A recorded group.

    Attributes:
        declined: Who has declined the change to it and why, if an agent has.
        is_pending: Whether keys have an earlier form of the group, whose agents can confirm the change and have not.
    """

    group: Membership
    declined: str = ""
    is_pending: bool = False


def read(vault: Vault, names: Iterable[str]) -> dict[str, GroupNote]:
    """Return, by name, the note of each of these groups that has been recorded."""
    found = {}
    for name, contents in numbered.read(vault, _build_path, names).items():
        note = _parse(contents[-1]) if contents else None
        if note:
            found[name] = note
    return found


def add(vault: Vault, note: GroupNote) -> None:
    """Record a group, in place of any earlier one of its name."""
    group = note.group
    agents = "\n".join(sorted(f"{member.agent_id} {member.signer_id} {member.name}" for member in group.members))
    content = notes.dump(
        _FORMAT,
        name=group.name,
        threshold=str(group.threshold),
        agents=agents,
        declined=note.declined,
        pending="true" if note.is_pending else "",
    )
    numbered.add(vault, _build_path, {group.name: lambda _number: content})


def _build_path(name: str, number: int) -> str:
    return paths.recovery_group(canonical.hash_bytes(name.encode()), number)


def _parse(content: bytes) -> GroupNote | None:
    note = notes.load(content, _FORMAT, _MEMBERS)
    if note is None:
        return None
    try:
        threshold = int(note["threshold"])
        rows = [line.split(" ", 2) for line in note["agents"].split("\n")]
        members = frozenset(Member(agent_id, signer_id, name) for agent_id, signer_id, name in rows)
    except ValueError:
        return None
    return GroupNote(Membership(note["name"], threshold, members), note["declined"], bool(note["pending"]))
