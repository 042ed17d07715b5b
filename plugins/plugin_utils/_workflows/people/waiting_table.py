# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Say where each waiting file and page goes: as JSON with the exact values, and as CSV for spreadsheets.

Programs send files by this table. So an address is the list's, and a path is in the station's present directories.
delivery_plans.observe has already dropped the paths that are not named for their person.

A note may reach those directories through a link. The table never repeats that spelling, because the link's owner
could redirect it after the station has resolved it.
"""

from __future__ import annotations

import csv
import io
import json
import posixpath
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import TypedDict

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical, csv_tables
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import _people_keys as protocol
from ..._state.ledger.person import Delivery, Person
from .people_run import PeopleRun
from .staff_list import Row

#: Matches what a spreadsheet may turn into a number or a date, such as 007, 1E5 or MAR1.
_NUMBER_LIKE = re.compile(r"(?=.*\d)\w[\w ./:+-]*")
#: Without it, Excel does not read UTF-8.
_BYTE_ORDER_MARK = "\ufeff"
_MAX_NAMED_PEOPLE = 10


class WaitingDelivery(TypedDict):
    """A row of the table. ``files`` and ``page`` are the paths that have not been taken."""

    id: str
    name: str
    email: str
    files: list[str]
    page: str


def update(run: PeopleRun) -> None:
    """Write the tables that differ from the station's. They exist from the first waiting delivery on."""
    deliveries = [pair for pair in run.list_deliveries() if not run.has_left(pair[0])]
    station = run.observed.station
    rows = list_rows(deliveries, run.plan.rows, station["directory"], station["directory_aliases"])
    digests = station["tables"]
    if not rows and not digests:
        return
    texts = {protocol.CSV_TABLE: format_csv(rows), protocol.JSON_TABLE: json.dumps(rows, indent=2) + "\n"}
    outdated = {name: text for name, text in texts.items() if digests.get(name) != canonical.hash_bytes(text.encode())}
    for name, error in run.change_station(protocol.ChangeRequest(tables=outdated)).items():
        cause = f"{name} was not written, so do not send files by it: {error['message']}"
        remedy = offer("Let the run write that file, and run this again", "correct")
        messages.report(Message("waiting-table-not-written", cause, remedy, place=name))


def list_rows(
    deliveries: Iterable[tuple[Person, Delivery]],
    staff: Mapping[str, Row],
    directory: str,
    aliases: Mapping[str, Sequence[str]],
) -> list[WaitingDelivery]:
    """Return a row for each delivery that has something to send, sorted by ID and then oldest first. Report omissions.

    Args:
        staff: The list's valid rows, by normalized ID.
        directory: The parent of the station's directories for files and pages.
        aliases: By the name of each of those directories, its other paths on the station.
    """
    rows = []
    unlisted = set()
    for person, delivery in deliveries:
        if delivery.is_in_progress or delivery.is_withdrawn or not delivery.waiting:
            continue
        listed = staff.get(person.normalized_id)
        paths = _locate_in_layout(delivery, directory, aliases)
        if listed is None:
            unlisted.add(person.id)
        elif paths is None:
            cause = (
                f"{person.id}: {protocol.JSON_TABLE} leaves out {', '.join(map(repr, delivery.waiting))}, because "
                f"files and pages belong in their directories in {directory}"
            )
            messages.report(Message("waiting-file-elsewhere", cause, place=person.id))
        else:
            email = next(iter(listed.written_addresses or listed.addresses), "")
            files = [paths[path] for path in delivery.waiting_files]
            page = paths.get(delivery.page, "")
            rows.append(WaitingDelivery(id=person.id, name=listed.name, email=email, files=files, page=page))
    if unlisted:
        cause = (
            f"{protocol.JSON_TABLE} leaves out the files and pages of these people until the list has a valid row "
            f"with their address: {join_first(sorted(unlisted), _MAX_NAMED_PEOPLE)}"
        )
        messages.report(Message("waiting-file-without-row", cause))
    return sorted(rows, key=lambda row: row["id"])


def _locate_in_layout(
    delivery: Delivery, directory: str, aliases: Mapping[str, Sequence[str]]
) -> dict[str, str] | None:
    """Map each waiting path to its present spelling.

    Return None unless each is in the directory for its kind, so that no page is sent as a file.
    """
    paths = {}
    for path in delivery.waiting:
        subdirectory = protocol.PAGES if path == delivery.page else protocol.FILES
        present = posixpath.join(directory, subdirectory)
        parent, name = posixpath.split(path)
        if parent != present and parent not in aliases.get(subdirectory, ()):
            return None
        paths[path] = posixpath.join(present, name)
    return paths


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
