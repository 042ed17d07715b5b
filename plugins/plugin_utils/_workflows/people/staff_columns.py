# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the columns of the list of people among its headers, which may be the keys of a dictionary.

``keyops_people_columns`` names the headers of a column. Other columns are recognized by their usual headers, except a
status and ``upn``: those revoke keys or permit logins, so they are applied only if they are mapped. A row whose
unmapped column may show a departure gets no keys.
"""

from __future__ import annotations

import difflib
import functools
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import csv_tables, names
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer

VARIABLE = "keyops_people_columns"
REQUIRED = ("id", "name", "email")
STATUSES = ("enabled", "disabled")
DEPARTURES = ("left", *STATUSES)
_ALL = (*REQUIRED, *DEPARTURES, "former_owners", "profile", "upn")
DATE_ORDER = "date_order"
ENCODING = "encoding"
ENCODING_OPTION = f"{ENCODING} in {VARIABLE}"
#: The keys of the mapping that are not columns.
SETTINGS = (DATE_ORDER, ENCODING)
DAY_FIRST = "day_first"
_DATE_ORDERS = (DAY_FIRST, "month_first")
_KEYS = (*_ALL, *SETTINGS)
_JOINABLE = ("name", "email")
_MAX_LISTED_HEADERS = 60
_MAX_HEADER_LENGTH = 100
#: The similarity, from 0 to 1, from which a header counts as another spelling of a mapped one.
_MISSPELT = 0.85
#: For each column, its headers without spaces and punctuation. Only the first group that a list uses counts, so that
#: ``Name`` is the name even next to ``Display name``.
_USUAL_HEADERS = {
    "id": (("id",), ("employeeid", "employeenumber", "staffid")),
    "name": (("name",), ("fullname", "displayname")),
    "email": (("email", "emails"), ("emailaddress", "emailaddresses", "mail")),
    "left": (("left",),),
    "former_owners": (("formerowners", "formerowner"),),
    "profile": (("profile",),),
}
#: Patterns of headers that messages suggest, but that are never read unasked.
_SIMILAR_HEADERS = {
    "id": r"(employee|staff|person|personnel|personal|worker)(id|no|nr|number|nummer)|object(gu)?id|entryuuid|id",
    "name": r"(employee|legal|preferred|common|full|display)?name|cn",
    "first_name": r"(legal)?(first|given|fore|vor)name",
    "last_name": r"(legal)?(last|family|sur|nach)name|sn",
    "email": r"(work|business|primary)*e?mail(add?resse?|work)?|proxyaddresses|primarysmtpaddress",
    "left": (
        r"(employee|employment|contract)?(date(of)?)?(left|leaving|leave|exit|terminat(ion|ed)|departure|separation|end)"
        r"(date(time)?|on|at)?|last(work(ing)?)?day.*|accountexpir.*|austritt(sdatum)?"
    ),
    "enabled": r"(is|account)?(enabled|active)|(account|employee|employment|user|worker)?status|useraccountcontrol",
    "disabled": r"(is|account)?(disabled|inactive|suspended)|nsaccountlock|blockcredential",
}

#: The headers of each column.
Columns = Mapping[str, tuple[str, ...]]


@dataclass(frozen=True)
class Match:
    """How the headers of a list fit a mapping.

    Attributes:
        found: The columns that the list has, with its spelling of their headers.
        missing: The required and the mapped columns that lack a header.
        repeated: The columns for which the list has a header twice.
    """

    found: Columns
    missing: Sequence[str]
    repeated: Sequence[str]


@dataclass(frozen=True)
class Unmapped:
    """A header that resembles one of the ``DEPARTURES``, and the refusal for the rows that it marks."""

    column: str
    header: str
    refusal: Message


def read_mapping(written: object) -> Columns:
    """Return the value of ``keyops_people_columns``. A column without headers is not to be read."""
    if written is None or written == "":
        return {}
    if not isinstance(written, Mapping):
        raise OptionError(f"{VARIABLE}: it must be a dictionary, like {{id: EmployeeID}}")

    mapping: dict[str, tuple[str, ...]] = {}
    for column, value in written.items():
        if column not in _KEYS:
            raise OptionError(
                f"{VARIABLE}: {column!r} is not one of {', '.join(_KEYS)}; write, for example, id: HEADER"
            )
        if column == ENCODING:
            csv_tables.check_encoding(str(value), f"{VARIABLE}: {ENCODING}")
            mapping[column] = (str(value),)
            continue
        if column == DATE_ORDER and value not in _DATE_ORDERS:
            raise OptionError(f"{VARIABLE}: {DATE_ORDER} must be {' or '.join(_DATE_ORDERS)}")
        headers = tuple(value) if isinstance(value, (list, tuple)) else (value,)
        is_text = all(isinstance(header, str) and header.strip() for header in headers)
        if not is_text or (column in REQUIRED and not headers):
            raise OptionError(f"{VARIABLE}: {column} needs a header of the list; give it in quotes")
        if len(headers) > 1 and column not in _JOINABLE:
            raise OptionError(f"{VARIABLE}: {column} has {len(headers)} headers; give one")
        mapping[column] = headers
    return mapping


def match(headers: Sequence[str], mapping: Columns) -> Match:
    """Find each column's headers."""
    found = {}
    missing = []
    repeated = []
    for column in _ALL:
        if column in mapping:
            candidates = [_find_mapped(wanted, headers) for wanted in mapping[column]]
        else:
            candidates = [_find_usual(column, headers)]
        if any(candidates):
            found[column] = tuple(group[0] for group in candidates if group)
        if not all(candidates) and (column in mapping or column in REQUIRED):
            missing.append(column)
        if any(len(group) > 1 for group in candidates):
            repeated.append(column)
    return Match(found, missing, repeated)


@functools.lru_cache(maxsize=1024)  # each dictionary of a list repeats the headers
def simplify(header: str) -> str:
    """Return a header in lower case, without spaces and punctuation."""
    return re.sub(r"[\W_]", "", header.casefold())


def may_be_header(cells: Sequence[str]) -> bool:
    """Return whether a line has only labels, so that a message may quote it."""
    has_data = any("@" in cell or re.search(r"^\d+$|\d{3}", cell) or len(cell) > _MAX_HEADER_LENGTH for cell in cells)
    return not has_data and sum(map(bool, cells)) > 1


def resembles_header(cells: Sequence[str]) -> bool:
    """Return whether a line has several cells, one of which looks like the header of a required column."""
    return len(cells) > 1 and any(_suggest(column, cells) for column in REQUIRED)


def explain_missing(headers: Sequence[str], mapping: Columns) -> str:
    """Return the refusal of a list that lacks columns, with a mapping to paste."""
    suggested = dict(mapping)
    labels = []
    for column in match(headers, mapping).missing:
        labels.append(f"{column} (mapped to {' and '.join(mapping[column])})" if column in mapping else column)
        suggested[column] = _suggest(column, headers) or ("HEADER",)

    shown = [header[:_MAX_HEADER_LENGTH] for header in headers if header]
    found = (
        f"Its headers are {names.join_first(shown, _MAX_LISTED_HEADERS)}" if shown else "No line looks like a header"
    )
    if not set(DEPARTURES).isdisjoint(match(headers, mapping).missing):
        found += ". Taking that column out of the mapping may let people return who have left"
    return names.escape_controls(
        f"it has no header for {', '.join(labels)}. {found}. "
        f"Export what is missing, or check and set {_format_mapping(suggested)}"
    )


def list_unmapped(headers: Sequence[str], mapping: Columns) -> list[Unmapped]:
    """Return the headers that seem to show departures, but that the mapping neither names nor declines."""
    found = match(headers, mapping).found
    used = {header for group in found.values() for header in group}
    unused = [header for header in headers if header not in used]
    settled = {*found, *mapping}
    if not settled.isdisjoint(STATUSES):
        settled.update(STATUSES)

    unmapped = []
    for column in DEPARTURES:
        if column not in settled:
            similar = [header for header in unused if _suggest(column, [header])]
            unmapped += [Unmapped(column, header, _build_refusal(column, header, mapping)) for header in similar]
    return unmapped


def explain_absent(column: str, headers: Sequence[str], mapping: Columns) -> Message:
    """Return the message about a mapped column that no dictionary has. It is advice only if the column may be empty."""
    used = {header for group in match(headers, mapping).found.values() for header in group}
    cause = f"no item has {' and '.join(mapping[column])}, which {VARIABLE} names for {column}"
    for wanted in mapping[column]:
        similar = [header for header in headers if header not in used and _is_misspelling(wanted, header)]
        if similar and not _find_mapped(wanted, headers):
            remedy = offer(f"Correct the spelling in {VARIABLE}", "correct")
            cause += f", but the list has {names.escape_controls(similar[0])}"
            return Message("mapped-column-misspelt", cause, remedy)
    if column == "enabled" and headers:
        remedy = offer(f"Request that attribute from the directory, or correct {VARIABLE}", "correct")
        return Message("mapped-status-absent", cause, remedy)
    return Message("mapped-column-absent", cause)


def _is_misspelling(wanted: str, header: str) -> bool:
    """Return whether two headers are nearly the same. Numbered ones, such as ``extensionAttribute1``, are distinct."""
    if re.findall(r"\d+", wanted) != re.findall(r"\d+", header):
        return False
    return difflib.SequenceMatcher(None, simplify(wanted), simplify(header)).ratio() >= _MISSPELT


def _build_refusal(column: str, header: str, mapping: Columns) -> Message:
    condition = "it has the last day" if column == "left" else "a disabled account means a departure"
    remedy = f"If {condition}, set {_format_mapping({**mapping, column: (header,)})}; otherwise map {column} to []"
    return Message(
        "unmapped-departure-column",
        f"the column {header} is not mapped, and may show a departure or a disabled account, so the row gets no keys",
        offer(remedy, "correct"),
    )


def _find_mapped(wanted: str, headers: Sequence[str]) -> list[str]:
    """Return the headers with this name. Punctuation counts only if it tells them apart, as in ``Employee #``."""
    exact = [header for header in headers if header.casefold() == wanted.casefold()]
    spelling = simplify(wanted)
    return exact or [header for header in headers if spelling and simplify(header) == spelling]


def _find_usual(column: str, headers: Sequence[str]) -> list[str]:
    for group in _USUAL_HEADERS.get(column, ()):
        if found := [header for header in headers if simplify(header) in group]:
            return found
    return []


def _suggest(column: str, headers: Sequence[str]) -> tuple[str, ...]:
    """Return the headers that probably have a column, ignoring remarks such as Google's ``[Required]``."""
    for header in headers:
        label = header.partition("[")[0].replace("#", "number")
        if re.fullmatch(_SIMILAR_HEADERS.get(column, column), simplify(label)):
            return (header,)
    if column == "name":
        return _suggest("first_name", headers) + _suggest("last_name", headers)
    return ()


def _format_mapping(mapping: Columns) -> str:
    """Return the variable as YAML. It has single quotes, because Ansible prints double ones with backslashes."""
    entries = []
    for column, headers in mapping.items():
        quoted = ", ".join("'" + header.replace("'", "''") + "'" for header in headers)
        entries.append(f"{column}: {quoted}" if len(headers) == 1 else f"{column}: [{quoted}]")
    return f"{VARIABLE}: {{{', '.join(entries)}}}"
