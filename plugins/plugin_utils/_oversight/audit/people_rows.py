# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the people and the delivered certificates for audit.json. Control characters from the list are escaped."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.archive_status import DeliveredRow
from ....module_utils._protocol.fleet_audit import PersonRow
from ..._state.ledger.person import Person
from ..status import deliveries
from ..status.deliveries import Deliveries


def list_certificates(delivered: Deliveries) -> list[DeliveredRow]:
    """Return the delivered certificates in the order of their expiry."""
    return [{**row, "owner": escape_controls(row["owner"])} for row in delivered.rows]


def list_people(delivered: Deliveries) -> list[PersonRow]:
    """Return a row for each person, in the order of their IDs."""
    rows_by_id: dict[str, list[DeliveredRow]] = {}
    for row in delivered.rows:
        if row["playbook"] == deliveries.PEOPLE:
            rows_by_id.setdefault(row["owner"], []).append(row)

    rows = []
    for _id, person in sorted(delivered.people.by_id.items()):
        has_left = deliveries.has_left(person, delivered.people)
        rows.append(_describe(person, rows_by_id.get(person.id, ()), has_left))
    return rows


def _describe(person: Person, certificates: Sequence[DeliveredRow], has_left: bool) -> PersonRow:
    worst = min((row["state"] for row in certificates), key=deliveries.STATES.index, default="none")
    last = person.deliveries[-1] if person.deliveries else None
    stage = None
    if last:
        is_stopped = last.is_withdrawn and not last.supplies_keys
        stage = "withdrawn" if is_stopped else last.stage.value
    return PersonRow(
        id=escape_controls(person.id),
        name=escape_controls(person.name),
        addresses=[escape_controls(address) for address in person.addresses],
        state="left" if has_left else worst,
        expires=min((row["expires"] for row in certificates), default=None),
        key_count=len(person.list_delivered_key_ids()),
        cause=last.cause.value if last else None,
        stage=stage,
        updated=last.updated if last else None,
    )
