# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read CSV as spreadsheets save it: in any usual encoding, with any usual delimiter, and with titles above the header.

A cell may be a password, so no message quotes one.
"""

from __future__ import annotations

import codecs
import csv
import io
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
#: The encodings by byte order mark. UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
_ENCODINGS_BY_BOM = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF8: "utf-8-sig",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
#: The first bytes of XLSX and ODS files, and those of XLS files and any workbook with a password.
_WORKBOOK_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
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


def decode_text(content: bytes) -> tuple[str, bool]:
    """Return the text of a CSV file, and whether it is Unicode. Otherwise it is read as Windows-1252."""
    if content.startswith(_WORKBOOK_SIGNATURES):
        raise OptionError("it is a spreadsheet workbook; save it as CSV UTF-8")

    encoding = _detect_encoding(content)
    try:
        return content.decode(encoding or "utf-8").lstrip("\ufeff"), True
    except UnicodeDecodeError:
        if encoding:
            raise OptionError(f"it is not valid {encoding.removesuffix('-sig')}; save it as CSV UTF-8") from None
    return content.decode("cp1252", "replace"), False


def find_table(text: str, is_header: Callable[[list[str]], bool]) -> Table | None:
    """Return the table below the first line whose column names satisfy ``is_header``, or None."""
    lines = io.StringIO(text.rstrip("\x1a"), newline="")
    for number, line in enumerate(islice(lines, _MAX_HEADER_LINE), start=1):
        for delimiter in _DELIMITERS:
            if not is_header(_normalize_column_names(line.split(delimiter))):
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


def _detect_encoding(content: bytes) -> str | None:
    """Return the encoding that a byte order mark or the zero bytes of UTF-16 indicate, or None."""
    for byte_order_mark, encoding in _ENCODINGS_BY_BOM.items():
        if content.startswith(byte_order_mark):
            return encoding

    sample = content[:64]
    if b"\0" not in sample:
        return None
    zeros_at_even_offsets = sample[::2].count(0)
    zeros_at_odd_offsets = sample[1::2].count(0)
    return "utf-16-be" if zeros_at_even_offsets > zeros_at_odd_offsets else "utf-16-le"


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
