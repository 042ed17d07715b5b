# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write and read what the events of a recovery record about the policy (docs/formats.md, "Event").

The agents' letters take the note from the event of the request, because a signed request has no member for it, and
the run that writes the letters does not know the requesting host's policy. It authorizes nothing and is not trusted.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.event_statement import Event
from ..vault import paging
from ..vault.contract import Vault
from . import event_log

MARKER = "against the policy: "
_REQUEST_DETAIL = re.compile(r"request ([0-9a-f]{64})")
_MAX_SUMMARY_LENGTH = 1000
_EVENTS_PER_READ = 16


def append(detail: str, violations: Sequence[str]) -> str:
    """Return the detail of an event or of one of its keys, followed by the violations if there are any."""
    if not violations:
        return detail
    note = MARKER + "; ".join(violations)
    return f"{detail}; {note}" if detail else note


def is_noted_request(event: Event) -> bool:
    """Return whether an event is that of a recovery request that violates the policy."""
    return event.action == "request" and any(detail.startswith(MARKER) for _key_id, detail in event.keys)


def summarize_requests(events: Iterable[Event]) -> dict[str, str]:
    """Return, by the ID of each recovery request that violates the policy, one line with its distinct violations."""
    notes: dict[str, set[str]] = {}
    for event in filter(is_noted_request, events):
        request = _REQUEST_DETAIL.match(event.detail)
        if request:
            details = [detail.removeprefix(MARKER) for _key_id, detail in event.keys if detail.startswith(MARKER)]
            notes.setdefault(request[1], set()).update(details)
    return {request_id: _build_line(details) for request_id, details in notes.items()}


def read_summary(vault: Vault, request_id: str, key_ids: Iterable[str]) -> str:
    """Return the line of ``summarize_requests`` for one request, or "". The log is read only back to its events."""
    unseen = set(key_ids)  # many keys are split over several events
    events = []
    for event in _read_backward(vault):
        if (event.action, event.outcome) == ("request", "success") and event.detail.startswith(f"request {request_id}"):
            events.append(event)
            unseen.difference_update(key_id for key_id, _detail in event.keys)
            if not unseen:
                break
    return summarize_requests(events).get(request_id, "")


def _read_backward(vault: Vault) -> Iterator[Event]:
    numbers = range(event_log.read_head(vault).number, 0, -1)
    for _path, content in paging.read_each(vault, map(paths.event, numbers), _EVENTS_PER_READ):
        yield from event_statement.parse_all([content])


def _build_line(details: Iterable[str]) -> str:
    """Join notes into a line that can neither control a terminal nor imitate the armour of a letter."""
    line = escape_controls("; ".join(sorted(details)))
    return re.sub("-{3,}", "-", line)[:_MAX_SUMMARY_LENGTH]
