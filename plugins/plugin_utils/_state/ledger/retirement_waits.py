# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the waiting period before the shares of an obsolete archive (obsolete_archives.py) are destroyed.

The period starts with a note in the vault that only a destroyer or a migrator can write. The timestamps in decisions,
approvals and events are not used, because they are their writers' own claims and could be backdated.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import paths, times
from ..vault import paging
from ..vault.contract import Vault
from .entries import notes

PERIOD = datetime.timedelta(days=14)
_WAIT_FORMAT = "keyops-retirement-wait/1"
_CLOSED_FORMAT = "keyops-retirement-closed/1"
_OBJECTION_FORMAT = "keyops-objection/1"


@dataclass(frozen=True)
class WaitingPeriod:
    """The state of one decision's waiting period.

    Attributes:
        is_started: Whether the note that starts the period exists.
        start: The start time; None if the period has not started, or if its note is damaged.
        objection: Who objected first, and why; None if there is no objection.
    """

    is_started: bool = False
    start: datetime.datetime | None = None
    objection: str | None = None

    @property
    def end(self) -> datetime.datetime | None:
        """The time at which the wait before destroying obsolete key shares ends, or None without a start time.

        If any recovery agent has objected, the period is doubled, but only once.
        """
        if self.start is None:
            return None
        if self.objection is None:
            return self.start + PERIOD
        return self.start + 2 * PERIOD

    @property
    def is_over(self) -> bool:
        """Whether the waiting period before obsolete key shares may be destroyed has expired."""
        return self.end is not None and self.end <= times.now()


def read(vault: Vault, decision_id: str) -> WaitingPeriod:
    """Return the state of the waiting period before the agents' vote to destroy obsolete key shares takes effect."""
    wait_path = paths.retirement_wait(decision_id)
    objection_path = paths.retirement_objection(decision_id)
    objects = vault.read([wait_path, objection_path])

    objection = None
    if objection_path in objects:
        note = notes.load(objects[objection_path], _OBJECTION_FORMAT, ("agent", "reason"))
        objection = f"{note['agent']}: {note['reason']}" if note else "its note is damaged"
    start_time = _read_start(objects.get(wait_path, b""))
    return WaitingPeriod(is_started=wait_path in objects, start=start_time, objection=objection)


def _read_start(content: bytes) -> datetime.datetime | None:
    """Return the start time from a waiting period's vault object, or None if the content is empty or damaged."""
    note = notes.load(content, _WAIT_FORMAT, ())
    if not note:
        return None
    try:
        return times.parse(note["created"])
    except FormatError:
        return None


def start(vault: Vault, decision_id: str) -> None:
    """Start the waiting period before a vote to destroy obsolete key shares applies, unless it has already started."""
    vault.create({paths.retirement_wait(decision_id): notes.dump(_WAIT_FORMAT)})


def add_objection(vault: Vault, decision_id: str, agent: str, reason: str) -> None:
    """Store a recovery agent's objection to destroying obsolete key shares, which extends the waiting period.

    Only the first objection is kept.
    """
    vault.create({paths.retirement_objection(decision_id): notes.dump(_OBJECTION_FORMAT, agent=agent, reason=reason)})


def close_others(vault: Vault, decision_ids: Collection[str | None]) -> bool:
    """Cancel each decision to destroy old secret shares whose waiting period has started, except ``decision_ids``.

    Return whether any was newly cancelled. This keeps a waiting period from continuing unnoticed after the recovery
    agents who hold those shares are back in the inventory.
    """
    closing_paths = set()
    for path in paging.walk_paths(vault, paths.retirement_wait("")):
        decision_id = path.rpartition("/")[2]
        if decision_id not in decision_ids:
            closing_paths.add(paths.closed_retirement(decision_id))

    missing = closing_paths - vault.exists(closing_paths)
    if not missing:
        return False
    content = notes.dump(_CLOSED_FORMAT)
    created = vault.create(dict.fromkeys(missing, content))
    return bool(created)


def is_closed(vault: Vault, decision_id: str) -> bool:
    """Return whether a decision to destroy obsolete key shares has been carried out or cancelled."""
    return bool(vault.exists([paths.closed_retirement(decision_id)]))
