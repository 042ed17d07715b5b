# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the events with which an operator has accepted that a vault lacks events that hosts or controllers saw."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence

from ....module_utils._base.formats import paths
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.statements.event_statement import Event
from ..vault import paging
from ..vault.contract import Vault

ROLLBACK = "accept_rollback"
NEW_VAULT = "accept_new_vault"
#: JSON members are sorted, so an unsigned event begins with its action. A signed event must be parsed.
_CANDIDATE_PREFIXES = (b'{"action":"accept_', b'{"payload":')
_PAGE_SIZE = 200
_LOSS_PATTERN = re.compile(r"the log had event ([0-9]{1,12}), [0-9a-f]{64}")


def is_recorded(vault: Vault, actions: Collection[str] = (ROLLBACK, NEW_VAULT)) -> bool:
    """Return whether the event log shows that an operator has accepted a rollback or a replacement of the vault.

    ``actions`` selects which of these two kinds of event count. This may read the whole log.
    """
    return any(event.action in actions for event in _iterate_acceptances(vault))


def describe_loss(head: Head) -> str:
    """Return the text with which an acceptance names a lost head (docs/formats.md, "Known heads")."""
    return f"the log had event {head.number}, {head.digest}"


def find_unaccepted(vault: Vault, lost: Sequence[Head]) -> list[Head]:
    """Return the lost heads that no acceptance covers. If any head is lost, this reads the whole log."""
    if not lost:
        return []
    events = list(_iterate_acceptances(vault))
    return [head for head in lost if not any(_covers(event, head) for event in events)]


def find_accepted_number(vault: Vault) -> int:
    """Return the highest event number that an acceptance has or names as lost, or 0. This reads the whole log."""
    numbers = [0]
    for event in _iterate_acceptances(vault):
        numbers.append(event.number)
        latest = _LOSS_PATTERN.match(event.detail)
        if latest:
            numbers.append(int(latest[1]))
    return max(numbers)


def _covers(acceptance: Event, head: Head) -> bool:
    """Return whether a lost head is from before an acceptance, and so does not reveal a later rollback."""
    if head.number <= acceptance.number:
        return True
    if acceptance.keys:
        return ("", describe_loss(head)) in acceptance.keys
    latest = _LOSS_PATTERN.match(acceptance.detail)  # releases up to 1.2.0 named only the latest lost head
    return latest is not None and head.number <= int(latest[1])


def _iterate_acceptances(vault: Vault) -> Iterator[Event]:
    """Yield the events that accept a rollback or a new vault."""
    objects = paging.walk_objects(vault, paths.EVENTS, _PAGE_SIZE)
    candidates = (content for _path, content in objects if content.startswith(_CANDIDATE_PREFIXES))
    return (event for event in event_statement.parse_all(candidates) if event.action in (ROLLBACK, NEW_VAULT))
