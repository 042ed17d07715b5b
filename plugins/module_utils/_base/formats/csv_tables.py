# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read CSV as spreadsheets save it: with any usual delimiter, and with titles above the header.

A file is Unicode unless its encoding is declared, because no code page can be told from another. What cannot be decoded
becomes U+FFFD, so that it spoils only its own cell. The callers check each cell that they use with ``is_unreadable``.

A cell may be a password, so no message quotes one.
"""

from __future__ import annotations

import codecs
import csv
import io
import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import islice

from ..errors import OptionError

_DELIMITERS = ",;\t|"
#: The last line that may be the header. Titles, empty rows and Excel's ``sep=`` may precede it.
_MAX_HEADER_LINE = 50
#: The largest limit that the module csv accepts on every platform. The callers limit the size of the whole file.
_MAX_CELL_LENGTH = 2**31 - 1
#: The first bytes of XLSX and ODS files, and those of XLS files and any workbook with a password.
_WORKBOOK_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
#: Two capitals of a code page can be valid UTF-8, as those in the Polish name Poltorak with its accents. They then read
#: as one letter of another script within Latin capitals.
_ACCIDENTAL_UTF8 = re.compile(r"(?<=[A-Z])[\u0340-\u07ff](?![^\WA-Z])")
#: Matches where a formula could begin. A spreadsheet that expects another delimiter also begins a cell after that.
_FORMULA = re.compile(r"""(^|[;,])(?=[\s"]*[=+\-@])""")
#: The formula with which Excel keeps the leading zeros of a cell.
_TEXT_FORMULA = re.compile(r'="(.*)"')


@dataclass(frozen=True)
class Record:
    """One row below the header.

    Attributes:
        line: The line on which it begins.
        cells: Its cells as written, by the name of their column.
        has_surplus: Whether it has text beyond the header's last column, so that its cells may be shifted.
        is_short: Whether it has fewer cells than the header.
    """

    line: int
    cells: dict[str, str] = field(repr=False)
    has_surplus: bool
    is_short: bool


@dataclass(frozen=True)
class Table:
    """A header and the rows below it. Reading a row may raise OptionError.

    Attributes:
        headers: The header's cells as written.
        columns: The same as column names, which are in lower case.
    """

    header_line: int
    headers: list[str]
    columns: list[str]
    records: Iterator[Record]


def check_encoding(encoding: str, option: str) -> None:
    """Raise OptionError unless Python has a text encoding of this name."""
    try:
        b"\xff".decode(encoding, "replace")
    except (LookupError, ValueError):
        raise OptionError(
            f"{option}: {encoding!r} is not a known encoding; give one such as cp1250, cp1252, cp850 or mac_roman"
        ) from None


def decode_text(content: bytes, encoding: str | None) -> str:
    """Return the text of a CSV file. ``encoding`` applies unless its first bytes show that it is Unicode."""
    if content.startswith(_WORKBOOK_SIGNATURES):
        raise OptionError("it is a spreadsheet workbook; save it as CSV UTF-8")

    detected = json.detect_encoding(content)
    if detected != "utf-8":
        return content.decode(detected, "replace").lstrip("\ufeff")
    if not encoding:
        return _decode_unmarked_utf8(content)
    if codecs.lookup(encoding).name.startswith("utf"):
        return content.decode(encoding, "replace")
    # A line of UTF-8 contradicts the code page, which would garble it. So only its ASCII is readable.
    lines = content.splitlines(keepends=True)
    return "".join(line.decode("ascii" if _has_only_utf8(line) else encoding, "replace") for line in lines)


def is_unreadable(text: str) -> bool:
    """Return whether a part of a text could not be decoded. NUL is what remains of UTF-16 in another encoding."""
    return "\ufffd" in text or "\0" in text


def explain_unreadable(subject: str, option: str) -> str:
    """Return the cause and the remedies for unreadable text. ``option`` is what declares the list's encoding."""
    return (
        f"{subject} has a character that cannot be read, as in a list that is not Unicode; save the list as CSV UTF-8, "
        f"or set {option} to the list's encoding, such as cp1250 or cp1252. If the list is UTF-8, remove that option"
    )


def find_table(text: str, is_header: Callable[[list[str]], bool]) -> Table | None:
    """Return the table below the first line whose column names satisfy ``is_header``, or None."""
    lines = io.StringIO(text.rstrip("\x1a"), newline="")
    for number, line in enumerate(islice(lines, _MAX_HEADER_LINE), start=1):
        for delimiter in _DELIMITERS:
            if "\0" in line or not is_header(_normalize_column_names(line.split(delimiter))):
                continue

            # Parse the line again as CSV, because a quoted name may contain the delimiter.
            _line, cells = next(_parse_lines(iter([line]), number, delimiter, skips_spaces=True, is_strict=False))
            columns = _normalize_column_names(cells)
            if is_header(columns):
                rows = _parse_lines(lines, number + 1, delimiter, skips_spaces=f"{delimiter} " in line, is_strict=True)
                return Table(number, [cell.strip() for cell in cells], columns, _build_records(rows, columns))
    return None


def escape_formulas(text: str) -> str:
    """Return a cell's text with an apostrophe before anything that a spreadsheet would evaluate."""
    return _FORMULA.sub(r"\1'", text)


def clean_cell(cell: str) -> str:
    """Return a cell's text without surrounding spaces and without Excel's formula ``="..."``."""
    text = cell.strip()
    formula = _TEXT_FORMULA.fullmatch(text)
    return formula[1] if formula else text


def _decode_unmarked_utf8(content: bytes) -> str:
    return _ACCIDENTAL_UTF8.sub("\ufffd", content.decode("utf-8", "replace"))


def _has_only_utf8(line: bytes) -> bool:
    """Return whether a line has bytes outside ASCII, all of which are UTF-8."""
    return not line.isascii() and _decode_unmarked_utf8(line).encode() == line


def _parse_lines(
    lines: Iterator[str], first_line: int, delimiter: str, skips_spaces: bool, is_strict: bool
) -> Iterator[tuple[int, list[str]]]:
    """Yield the cells of each row, after the number of the line on which it begins."""
    reader = csv.reader(lines, strict=is_strict, delimiter=delimiter, skipinitialspace=skips_spaces)
    line = first_line
    try:
        while (cells := _read_row(reader)) is not None:
            yield line, cells
            line = first_line + reader.line_num
    except csv.Error:
        raise OptionError(
            f'line {line} is not valid CSV; put quotes around a cell that has a quote, and double the inner quote ("")'
        ) from None


def _read_row(reader: Iterator[list[str]]) -> list[str] | None:
    """Return the cells of the next row, however long they are, or None after the last row.

    The limit of the module csv applies to the whole process, so it is raised only while this row is parsed.
    """
    former_limit = csv.field_size_limit(_MAX_CELL_LENGTH)
    try:
        return next(reader, None)
    finally:
        csv.field_size_limit(former_limit)


def _build_records(rows: Iterator[tuple[int, list[str]]], columns: list[str]) -> Iterator[Record]:
    """Yield the rows with their column names, skipping repetitions of the header."""
    for line, cells in rows:
        if _normalize_column_names(cells) != columns:
            has_surplus = any(cell.strip() for cell in cells[len(columns) :])
            yield Record(line, dict(zip(columns, cells)), has_surplus, is_short=len(cells) < len(columns))


def _normalize_column_names(cells: list[str]) -> list[str]:
    """Return the cells as column names: in lower case, and without quotes, spaces or a byte order mark."""
    return [cell.strip().strip('"').strip().lstrip("\ufeff").casefold() for cell in cells]
