# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Say where each waiting file and page goes: as JSON with the exact values, and as CSV for spreadsheets."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterable, Sequence
from typing import TypedDict

from ...module_utils._formats import canonical, csv_tables
from ...module_utils._formats.names import escape_controls
from ...module_utils._protocol import _people_keys as protocol
from .._ledger.person import Delivery, Person
from .people_run import PeopleRun

#: Matches what a spreadsheet may turn into a number or a date, such as 007, 1E5 or MAR1.
_NUMBER_LIKE = re.compile(r"(?=.*\d)\w[\w ./:+-]*")
#: Without it, Excel does not read UTF-8.
_BYTE_ORDER_MARK = "\ufeff"


class WaitingDelivery(TypedDict):
    """A row of the table. ``files`` and ``page`` are the paths that have not been taken."""

    id: str
    name: str
    email: str
    files: list[str]
    page: str


def update(run: PeopleRun) -> None:
    """Write the tables that differ from the station's. They exist from the first waiting delivery on."""
    rows = list_rows(pair for pair in run.list_deliveries() if not run.has_left(pair[0]))
    digests = run.observed.station["tables"]
    if not rows and not digests:
        return
    texts = {protocol.CSV_TABLE: format_csv(rows), protocol.JSON_TABLE: json.dumps(rows, indent=2) + "\n"}
    outdated = {name: text for name, text in texts.items() if digests.get(name) != canonical.hash_bytes(text.encode())}
    for name, error in run.change_station(protocol.ChangeRequest(tables=outdated)).items():
        run.warnings.append(f"{name} was not written, so do not send files by it: {error['message']}")


def list_rows(deliveries: Iterable[tuple[Person, Delivery]]) -> list[WaitingDelivery]:
    """Return a row for each delivery that has something to take, sorted by ID and then oldest first."""
    rows = []
    for person, delivery in deliveries:
        if delivery.is_in_progress or delivery.is_withdrawn or not delivery.waiting:
            continue
        email = next(iter(person.written_addresses or person.addresses), "")
        files = delivery.waiting_files
        page = delivery.page if delivery.page in delivery.waiting else ""
        rows.append(WaitingDelivery(id=person.id, name=person.name, email=email, files=files, page=page))
    return sorted(rows, key=lambda row: row["id"])


def format_csv(rows: Sequence[WaitingDelivery]) -> str:
    """Return the table for spreadsheets. A delivery's files share a cell, with a line for each."""
    output = io.StringIO()
    writer = csv.writer(output)
    writer.writerow(["id", "name", "email", "files", "page"])
    for row in rows:
        person = map(_format_cell, (row["id"], row["name"], row["email"]))
        files = "\n".join(map(_format_cell, row["files"]))
        writer.writerow([*person, files, _format_cell(row["page"])])
    return _BYTE_ORDER_MARK + output.getvalue()


def _format_cell(text: str) -> str:
    if _NUMBER_LIKE.fullmatch(text):
        return f'="{text}"'
    return csv_tables.escape_formulas(escape_controls(text))
