# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the list of an import: CSV with the columns file, password and optionally owner, as spreadsheets save it.

Any cell may be a password, even in another column. Messages therefore give line numbers and never quote the list.
"""

from __future__ import annotations

import codecs
import csv
import io
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files

_REQUIRED_COLUMNS = frozenset(("file", "password"))
_COLUMNS = ("file", "owner", "password")
_DELIMITERS = ",;\t|"
_MAX_BYTES = 64 * 1024 * 1024
#: The last line that may be the header. Titles, empty rows and Excel's ``sep=`` may precede it.
_MAX_HEADER_LINE = 50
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
#: The formula with which Excel keeps the leading zeros of a cell.
_TEXT_FORMULA = re.compile(r'="(.*)"')


class _Dialect(TypedDict):
    """The options of ``csv.reader`` that the header determines."""

    delimiter: str
    skipinitialspace: bool


@dataclass(frozen=True)
class Row:
    """One row of the list. ``line`` is the line on which it begins, and ``owner`` may be empty."""

    line: int
    file: str = field(repr=False)
    owner: str = field(repr=False)
    password: str = field(repr=False)

    @property
    def passwords(self) -> list[str]:
        """The PKCS#12 passwords to try: the CSV cell as written, then without outer spaces or Excel's ``="..."``."""
        cleaned = _clean_cell(self.password)
        if cleaned == self.password:
            return [self.password]
        return [self.password, cleaned]


def read(path: str) -> tuple[list[Row], list[str]]:
    """Read the CSV list of files, owners and passwords, and return its rows and warnings.

    Raises:
        OptionError: The list cannot be read, or its columns are ambiguous.
    """
    try:
        existing = safe_files.read_existing(path, _MAX_BYTES, follow_links=True)
    except FileError as error:
        raise OptionError(f"list: {error}") from error
    if existing is None:
        raise OptionError(f"list: {path} does not exist on this host; copy it to the host that has the PKCS#12 files")

    try:
        text, warnings = _decode_text(existing.content)
        lines = io.StringIO(text.rstrip("\x1a"), newline="")
        header_line, column_names, dialect = _find_header(lines)
        rows = list(_parse_rows(lines, header_line, column_names, dialect))
    except OptionError as error:
        raise OptionError(f"list: {path}: {error}") from None
    if not rows:
        raise OptionError(f"list: {path} has no rows below its header; add one for each PKCS#12 file")

    if "owner" not in column_names and set(column_names) - {*_COLUMNS, ""}:
        warnings.append(
            "it has no column owner, so the certificates name the owners; if another column has them, rename it owner"
        )
    if existing.mode & 0o004:
        warnings.append("it has passwords, and its mode lets every user read it; run chmod o-r on it")
    return rows, [f"list: {path}: {warning}" for warning in warnings]


def _decode_text(content: bytes) -> tuple[str, list[str]]:
    """Decode the CSV file as Unicode, or else as Windows-1252, and return its text and warnings."""
    if content.startswith(_WORKBOOK_SIGNATURES):
        raise OptionError("it is a spreadsheet workbook; save it as CSV UTF-8")
    if content.startswith(b"$ANSIBLE_VAULT"):
        raise OptionError("it is encrypted with ansible-vault, which the host cannot read; decrypt it on the host")

    encoding = _detect_encoding(content)
    try:
        return content.decode(encoding or "utf-8").lstrip("\ufeff"), []
    except UnicodeDecodeError:
        if encoding:
            raise OptionError(f"it is not valid {encoding.removesuffix('-sig')}; save it as CSV UTF-8") from None

    warning = "it is not UTF-8 and was read as Windows-1252; if names or passwords are wrong, save it as CSV UTF-8"
    return content.decode("cp1252", "replace"), [warning]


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


def _parse_rows(lines: Iterator[str], header_line: int, column_names: list[str], dialect: _Dialect) -> Iterator[Row]:
    """Yield the CSV rows below the header, skipping empty rows and repetitions of the header."""
    reader = csv.reader(lines, strict=True, **dialect)
    line = header_line + 1
    try:
        for cells in reader:
            if any(cell.strip() for cell in cells[len(column_names) :]):
                raise OptionError(
                    f"line {line} has more cells than the header; put quotes around its owner and password"
                )

            cells_by_column = dict(zip(column_names, cells))
            file = cells_by_column.get("file", "")
            owner = cells_by_column.get("owner", "")
            password = cells_by_column.get("password", "")
            is_empty = not (file + owner + password).strip()
            if not is_empty and _normalize_column_names(cells) != column_names:
                yield Row(line, _clean_cell(file), _clean_cell(owner).replace("\xa0", " "), password)
            line = header_line + reader.line_num + 1
    except csv.Error:
        raise OptionError(
            f'line {line} is not valid CSV; put quotes around a cell that has a quote, and double the inner quote ("")'
        ) from None


def _find_header(lines: Iterator[str]) -> tuple[int, list[str], _Dialect]:
    """Consume the lines up to the CSV header, and return its line number, column names and dialect."""
    for number, line in enumerate(islice(lines, _MAX_HEADER_LINE), start=1):
        for delimiter in _DELIMITERS:
            column_names = _normalize_column_names(line.split(delimiter))
            if not _REQUIRED_COLUMNS.issubset(column_names):
                continue
            if any(column_names.count(column) > 1 for column in _COLUMNS):
                raise OptionError(f"the header in line {number} has file, owner or password twice; rename one")

            # Parse the line again as CSV, because a quoted name may contain the delimiter.
            cells = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True))
            column_names = _normalize_column_names(cells)
            if _REQUIRED_COLUMNS.issubset(column_names):
                dialect = _Dialect(delimiter=delimiter, skipinitialspace=f"{delimiter} " in line)
                return number, column_names, dialect
    raise OptionError(
        "it has no header with the columns file and password; add a first line that names its columns, such as "
        "file,password or file,owner,password"
    )


def _normalize_column_names(cells: list[str]) -> list[str]:
    """Return the cells as column names: in lower case, and without quotes, spaces or a byte order mark."""
    return [cell.strip().strip('"').strip().lstrip("\ufeff").casefold() for cell in cells]


def _clean_cell(cell: str) -> str:
    """Return a cell's text without surrounding spaces and without Excel's formula ``="..."``."""
    text = cell.strip()
    formula = _TEXT_FORMULA.fullmatch(text)
    return formula[1] if formula else text
