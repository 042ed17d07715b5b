# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the recoveries that the event log shows, each with the owner and the reason from its signed request."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ....module_utils._base.errors import FormatError, ObjectNotFound, RecoveryError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.fleet_audit import RecoveryRow
from ..._custody.approvals import stored_requests
from ..._state.vault.contract import Vault
from ..status import activity

REQUEST_ACTION = "request"
#: A key's detail in the event of its recovery (_custody/approvals/approving_agents.py), and one agent in it.
_QUORUM = re.compile(r"group .*?: (.*)", re.DOTALL)
_AGENT = re.compile(r"(?:, )?(.+?) \([0-9a-f]{16}\)")


def read(vault: Vault, events: Iterable[Event]) -> list[RecoveryRow]:
    """Return a row for each recovery request that was carried out, wholly or in part, the latest first."""
    requested: dict[str, Event] = {}
    recovered: dict[str, list[Event]] = {}
    for event in events:
        request_id = activity.find_subject(event)
        if event.outcome != "success" or not request_id:
            continue
        if event.action == REQUEST_ACTION:
            requested.setdefault(request_id, event)
        elif event.action in ("recover", "recover_data"):
            recovered.setdefault(request_id, []).append(event)

    rows = [_describe(vault, request_id, requested.get(request_id), done) for request_id, done in recovered.items()]
    return sorted(rows, key=lambda row: row["completed"], reverse=True)


def _describe(vault: Vault, request_id: str, requested: Event | None, recovered: Sequence[Event]) -> RecoveryRow:
    key_ids = set()
    agents = set()
    for event in recovered:
        for key_id, detail in event.keys:
            quorum = _QUORUM.match(detail)
            if quorum:
                key_ids.add(key_id)
                agents.update(_AGENT.findall(quorum[1]))

    last = recovered[-1]
    row = RecoveryRow(
        request_id=request_id,
        key_owner=None,
        key_ids=sorted(key_ids),
        host=escape_controls(last.host),
        requested_by=escape_controls(requested.actor) if requested else None,
        requested=requested.time if requested else None,
        reason=None,
        approved_by=sorted(map(escape_controls, agents)),
        completed=last.time,
    )
    try:
        request = stored_requests.read_verified(vault, request_id)
    except FormatError, ObjectNotFound, RecoveryError:
        return row  # the recovery is listed anyway, with an unknown owner and reason
    row["key_owner"] = escape_controls(request.key_owner)
    row["reason"] = escape_controls(request.reason)
    row["requested"] = request.created
    return row
