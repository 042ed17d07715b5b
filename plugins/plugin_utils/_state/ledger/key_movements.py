# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find in the event log which keys were exported, recovered, removed or destroyed. No note records that for all keys.

The whole log is read, and its signatures are not verified. A run that asks in several tasks uses history_index.py.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.formats import paths
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.event_statement import Event
from ..vault import paging
from ..vault.contract import Vault
from .entries import host_states

#: The action under which a retirement is logged.
RETIREMENT_ACTION = "retire_host"
#: The details with which a retirement reports a key in a file that other hosts may use, and its end after all.
LEFT_TO_OTHERS = "left to other hosts"
NO_LONGER_LEFT = "no longer left to other hosts"
#: By the action of a host's event, how the detail of a key begins if that key has arrived or left.
_MOVEMENT_DETAILS = {"provision": "removed: ", "rotate": "destroyed: ", "recover": ""}
_PAGE_SIZE = 200
#: The inverse of ``format_event_prefix``.
_EVENT_PREFIX = re.compile(f"host (?P<host>.*?) is ({host_states.RETIRED}|{host_states.REBUILT}): ", re.DOTALL)


@dataclass(frozen=True)
class Movements:
    """The IDs of the keys that have arrived on one host or left it.

    Attributes:
        recovered: It has ever recovered them.
        erased: A removal or a rotation has ever erased them there.
        removed: They were removed while it was not retired, and were not recovered afterwards.
        removed_in_retirement: They were removed while it was retired.
        recovered_copies: By key ID, how many recovered copies it may still have; at least one.
    """

    recovered: frozenset[str]
    erased: frozenset[str]
    removed: frozenset[str]
    removed_in_retirement: frozenset[str]
    recovered_copies: Mapping[str, int]


@dataclass(frozen=True)
class History:
    """What the event log records about keys.

    Attributes:
        exported: The keys that any host has exported.
        left_to_others: The keys that a retirement has left to other hosts, which the vault does not know as holders.
        hosts: The movements on each of the hosts in question.
    """

    exported: frozenset[str]
    left_to_others: frozenset[str]
    hosts: Mapping[str, Movements]


#: Returns the history of some hosts' keys, as ``read`` does.
ReadHistory = Callable[[Iterable[str]], History]


def format_event_prefix(host: str, state: str) -> str:
    """Return the start of the log message that a host has a new state, such as ``host web1 is retired: ``."""
    return f"host {host} is {state}: "


def read(vault: Vault, hosts: Iterable[str]) -> History:
    """Return the history of these hosts' keys, from one pass over the log."""
    return summarize(_walk_successful_events(vault), hosts)


def summarize(events: Iterable[Event], hosts: Iterable[str]) -> History:
    """Return the history of these hosts' keys, from successful events in the order of the log."""
    exported: set[str] = set()
    left_to_others: set[str] = set()
    events_by_host: dict[str, list[Event]] = {host: [] for host in hosts}
    for event in events:
        exported |= select_exported(event)
        if changes_left_keys(event):
            left_to_others |= _select_keys(event, LEFT_TO_OTHERS)
            left_to_others -= _select_keys(event, NO_LONGER_LEFT)
        host = find_affected_host(event)
        if host is not None and host in events_by_host:
            events_by_host[host].append(event)
    movements = {host: _trace(host, own_events) for host, own_events in events_by_host.items()}
    return History(frozenset(exported), frozenset(left_to_others), movements)


def select_exported(event: Event) -> set[str]:
    """Return the IDs of the keys that a successful event reports as exported."""
    return _select_keys(event) if event.action == "export" else set()


def changes_left_keys(event: Event) -> bool:
    """Return whether a successful event changes which keys are left to other hosts."""
    details = (detail for _key_id, detail in event.keys)
    is_reported = any(detail.startswith((LEFT_TO_OTHERS, NO_LONGER_LEFT)) for detail in details)
    return event.action == RETIREMENT_ACTION and is_reported


def find_affected_host(event: Event) -> str | None:
    """Return the host whose ``Movements`` depend on a successful event, if there is one."""
    if event.action == RETIREMENT_ACTION:
        prefix = _EVENT_PREFIX.match(event.detail)  # only the detail names the retired host
        return prefix["host"] if prefix else None
    return event.host if _select_moved(event) else None


def find_recovered(vault: Vault, host: str) -> frozenset[str]:
    """Return the IDs of the keys that a host has recovered, and has not removed since."""
    movements = read(vault, [host]).hosts[host]
    return movements.recovered - movements.removed


def find_delivered(vault: Vault) -> set[str]:
    """Return the IDs of the keys that any host has exported and then removed."""
    exported: set[str] = set()
    delivered: set[str] = set()
    for event in _walk_successful_events(vault):
        if event.action == "export":
            exported |= _select_keys(event)
        elif event.action == "provision":
            delivered |= exported & _select_keys(event, "removed: ")
    return delivered


def _trace(host: str, events: Sequence[Event]) -> Movements:
    """Return the result of a host's own events and of its retirements, oldest first."""
    recovered: set[str] = set()
    erased: set[str] = set()
    removed: set[str] = set()
    removed_in_retirement: set[str] = set()
    is_retired = False
    for event in events:
        if _reports_state(event, host, host_states.RETIRED):
            is_retired = True
        elif _reports_state(event, host, host_states.REBUILT):
            is_retired = False
        elif event.action == "provision":
            key_ids = _select_moved(event)
            erased |= key_ids
            gone = removed_in_retirement if is_retired else removed
            gone.update(key_ids)
        elif event.action == "rotate":
            erased |= _select_moved(event)
        elif event.action == "recover":
            recovered |= _select_moved(event)
            removed -= _select_moved(event)
    copies = _count_recovered_copies(events)
    return Movements(
        frozenset(recovered), frozenset(erased), frozenset(removed), frozenset(removed_in_retirement), copies
    )


def _count_recovered_copies(events: Iterable[Event]) -> dict[str, int]:
    """Count one copy for each recovery request, which an interrupted run may log twice, until that copy is removed.

    A recovery's event has no location. So a removal counts only if the file is named after its key ID, as it is after a
    recovery into a directory. Any other file may be the original.
    """
    requests: dict[str, list[str]] = {}
    for event in events:
        for key_id, detail in event.keys:
            is_copy_removed = detail.startswith("removed: ") and detail.endswith(f"/{key_id}.key")
            if event.action == "recover" and event.detail not in requests.get(key_id, ()):
                requests.setdefault(key_id, []).append(event.detail)
            elif event.action == "provision" and is_copy_removed and requests.get(key_id):
                requests[key_id].pop()
    return {key_id: len(remaining) for key_id, remaining in requests.items() if remaining}


def _reports_state(event: Event, host: str, state: str) -> bool:
    return event.action == RETIREMENT_ACTION and event.detail.startswith(format_event_prefix(host, state))


def _select_moved(event: Event) -> set[str]:
    """Return the IDs of the keys that have arrived on an event's host, or have left it."""
    if event.action not in _MOVEMENT_DETAILS:
        return set()
    return _select_keys(event, _MOVEMENT_DETAILS[event.action])


def _select_keys(event: Event, detail_prefix: str = "") -> set[str]:
    return {key_id for key_id, detail in event.keys if detail.startswith(detail_prefix)}


def _walk_successful_events(vault: Vault) -> Iterable[Event]:
    contents = (content for _path, content in paging.walk_objects(vault, paths.EVENTS, _PAGE_SIZE))
    return (event for event in event_statement.parse_all(contents) if event.outcome == "success")
