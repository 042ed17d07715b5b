# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the columns of the list of people by their headers, or by the keys of a dictionary."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

REQUIRED = ("id", "name", "email")
#: For each column, its headers without spaces and punctuation. Only the first group that a list uses counts, so that
#: ``Name`` is the name even next to ``Display name``.
_HEADERS = {
    "id": (("id",), ("employeeid", "employeenumber", "staffid")),
    "name": (("name",), ("fullname", "displayname")),
    "email": (("email", "emails"), ("emailaddress", "emailaddresses", "mail")),
    "left": (("left",),),
    "former_owners": (("formerowners", "formerowner"),),
    "profile": (("profile",),),
}
ALL = tuple(_HEADERS)
#: The headers under which other programs export the date of a departure.
_LIKE_LEFT = re.compile(r"(date)?(left|leaving|leave|exit|termination|departure)(date|on|at)?|enddate|lastday")


def normalize(headers: Sequence[str]) -> list[str]:
    """Return the headers without spaces and punctuation, and those of known columns as the columns' names."""
    spellings = [re.sub(r"[\W_]", "", header.casefold()) for header in headers]
    columns = {}
    for column, groups in _HEADERS.items():
        used = next((group for group in groups if not set(group).isdisjoint(spellings)), ())
        columns.update(dict.fromkeys(used, column))
    return [columns.get(spelling, spelling) for spelling in spellings]


def list_repeated(columns: Sequence[str]) -> list[str]:
    """Return the known columns that several headers stand for."""
    return [column for column in ALL if columns.count(column) > 1]


def list_warnings(columns: Collection[str]) -> list[str]:
    """Return a warning if the list seems to have departures in a column that is not read."""
    similar = sorted(column for column in columns if _LIKE_LEFT.fullmatch(column))
    if "left" in columns or not similar:
        return []
    return [f"its column {similar[0]} is not read, so nobody leaves; if it has the dates of departures, rename it left"]
