# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read selected events of the log without reading the others again (docs/formats.md, "Event index").

The controller remembers which events up to a certain head were selected. Invariants:

- The index holds no event. The selected events, and all that follow the head, are read from the vault each time.
- It holds the key IDs that a rule collects from other events. They may only cause a report, never prevent one.
- It counts only while the vault has the head's event unchanged. A restored, rewritten or different log is read again.
- The head never passes a gap in the numbers, which an event could still fill.
- It is only a cache: if it is missing, damaged or of an earlier format, the whole log is read.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

from ....module_utils._base.errors import FileError, FormatError, ObjectNameError, StateError
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.fs import safe_files
from ....module_utils._base.fs.draft_files import NewFile
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.statements.event_statement import ZEROS, Event
from ..vault import paging
from ..vault.contract import Vault
from ..vault.controller_state import get_state_directory
from . import event_log

_FORMAT = "keyops-event-index/2"
_FIELDS = {"selection": str, "number": int, "digest": str, "events": list, "key_ids": list}

#: The index is stored once it saves reading this many events.
_MIN_SAVED_EVENTS = 50

_PAGE_SIZE = 200


@dataclass(frozen=True)
class Selection:
    """A rule that selects events.

    Attributes:
        name: Identifies the rule. An index that was built with another rule is ignored.
        may_select: Returns False for the bytes of an event that need not be parsed.
        collect_key_ids: Returns the key IDs to remember of an event, even if that is not selected.
    """

    name: str
    may_select: Callable[[bytes], bool]
    selects: Callable[[Event], bool]
    collect_key_ids: Callable[[Event], Iterable[str]] = lambda _event: ()


@dataclass(frozen=True)
class EventIndex:
    """The vault paths of the events up to ``head`` that the rule named ``selection`` selects.

    Attributes:
        key_ids: All that the rule has collected.
        unsaved: The number of those events, selected or not, that the stored index does not cover.
    """

    selection: str
    head: Head
    event_paths: tuple[str, ...] = field(default=(), repr=False)
    key_ids: frozenset[str] = field(default=frozenset(), repr=False)
    unsaved: int = 0


def read_selected(vault: Vault, selection: Selection) -> tuple[list[Event], EventIndex]:
    """Return the selected events of the log in order, unverified, and the index that ``store`` can keep."""
    index, events = _read_indexed(vault, selection)
    event_paths = list(index.event_paths)
    key_ids = set(index.key_ids)
    number = index.head.number
    head_content = None

    later_paths = paging.walk_paths(vault, paths.EVENTS, paths.event(number) if number else "")
    for path, content in paging.read_each(vault, later_paths, _PAGE_SIZE):
        if path == paths.event(number + 1):
            number += 1
            head_content = content
        if not selection.may_select(content):
            continue
        for event in event_statement.parse_all([content]):
            key_ids.update(selection.collect_key_ids(event))
            if selection.selects(event):
                events.append(event)
                event_paths.append(path)

    if head_content is None:
        return events, replace(index, key_ids=frozenset(key_ids))
    head_path = paths.event(number)
    covered = tuple(path for path in event_paths if path <= head_path)
    head = Head(number, canonical.hash_bytes(head_content))
    return events, EventIndex(selection.name, head, covered, frozenset(key_ids), unsaved=number - index.head.number)


def store(vault: Vault, index: EventIndex) -> None:
    """Store an index on the controller, unless the stored one is nearly as good.

    Raises:
        StateError: The state directory cannot be written.
    """
    if index.unsaved < _MIN_SAVED_EVENTS:
        return

    members = {
        "format": _FORMAT,
        "selection": index.selection,
        "number": index.head.number,
        "digest": index.head.digest,
        "events": list(index.event_paths),
        "key_ids": sorted(index.key_ids),
    }
    path = _get_file_path(vault)
    try:
        get_state_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
        path.parent.mkdir(mode=0o700, exist_ok=True)
        safe_files.replace_all([NewFile(str(path), canonical.dumps(members), 0o600)])
    except (OSError, FileError) as error:
        raise StateError(
            f"the controller cannot keep an index of the event log ({error}), so the status reads the whole log each "
            "time",
            Remedy("set XDG_STATE_HOME to a writable directory that persists"),
        ) from error


def _read_indexed(vault: Vault, selection: Selection) -> tuple[EventIndex, list[Event]]:
    """Return the stored index and the events that it names; or an empty index, if none is valid for this log."""
    try:
        index = _parse(_get_file_path(vault).read_bytes())
        if index.selection == selection.name and not event_log.find_missing_heads(vault, [index.head]):
            objects = paging.read_each(vault, index.event_paths, _PAGE_SIZE)
            return index, list(event_statement.parse_all(content for _path, content in objects))
    except OSError, FormatError, ObjectNameError:
        pass  # the log itself has the same information
    return EventIndex(selection.name, Head(0, ZEROS)), []


def _parse(content: bytes) -> EventIndex:
    """Parse a stored index; raise FormatError if it is invalid."""
    members = canonical.load_object(content, _FORMAT, _FIELDS)
    if members["number"] < 1 or not all(isinstance(path, str) for path in members["events"]):
        raise FormatError(f"{_FORMAT}: number or events is invalid")
    head = Head(members["number"], members["digest"])
    key_ids = frozenset(map(canonical.check_digest, members["key_ids"]))
    return EventIndex(members["selection"], head, tuple(members["events"]), key_ids)


def _get_file_path(vault: Vault) -> Path:
    """Return the path of the index for the vault at this address."""
    address_digest = canonical.hash_bytes(os.fsencode(vault.address))
    return get_state_directory() / "event-index" / f"{address_digest[:16]}.json"
