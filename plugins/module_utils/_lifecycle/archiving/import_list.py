# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the list of an import: CSV with the columns file, password and optionally owner, as spreadsheets save it.

Any cell may be a password, even in another column. Messages therefore give line numbers and never quote the list.
"""

from __future__ import annotations

import stat
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from ..._base.errors import FileError, OptionError
from ..._base.formats import csv_tables
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.remedies import Remedy, offer

_REQUIRED_COLUMNS = frozenset(("file", "password"))
_COLUMNS = ("file", "owner", "password")
_MAX_BYTES = 64 * 1024 * 1024
_ENCODING_OPTION = "encoding (keyops_import_encoding)"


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
        cleaned = csv_tables.clean_cell(self.password)
        if cleaned == self.password:
            return [self.password]
        return [self.password, cleaned]


def read(path: str, encoding: str | None = None) -> tuple[list[Row], list[Message]]:
    """Read the CSV list of files, owners and passwords, and return its rows and advice on the file.

    Raises:
        OptionError: The list cannot be read, or its columns are ambiguous.
    """
    if encoding:
        csv_tables.check_encoding(encoding, _ENCODING_OPTION)
    try:
        existing = safe_files.read_existing(path, _MAX_BYTES, follow_links=True)
    except FileError as error:
        raise OptionError(f"list: {error.cause}", error.remedy) from error
    if existing is None:
        raise OptionError(f"list: {path} does not exist on this host; copy it to the host that has the PKCS#12 files")

    try:
        text = _decode_text(existing.content, encoding)
        table = _find_table(text)
        rows = list(_parse_rows(table))
    except OptionError as error:
        raise OptionError(f"list: {path}: {error.cause}", error.remedy) from None
    if not rows:
        raise OptionError(f"list: {path} has no rows below its header; add one for each PKCS#12 file")

    if "owner" not in table.columns and set(table.columns) - {*_COLUMNS, ""}:
        message = Message(
            "import-without-owner-column",
            f"list: {path}: it has no column owner, but an unknown column that may name the owners",
            offer(
                "Rename that column owner, or add an empty column owner to use the certificates' addresses", "correct"
            ),
        )
        raise message.build_error(OptionError)

    advice = []
    if existing.mode & stat.S_IROTH and _can_everyone_reach(path):
        cause = f"list: {path}: it has passwords, and its mode lets every user read it"
        advice.append(Message("import-list-world-readable", cause, Remedy("Run chmod o-r on it"), place=path))
    return rows, advice


def explain_unreadable(subject: str) -> str:
    """Return the cause and the remedies for a part of the list that could not be decoded."""
    return csv_tables.explain_unreadable(subject, _ENCODING_OPTION)


def _can_everyone_reach(path: str) -> bool:
    return all(directory.stat().st_mode & stat.S_IXOTH for directory in Path(path).resolve().parents)


def _decode_text(content: bytes, encoding: str | None) -> str:
    if content.startswith(b"$ANSIBLE_VAULT"):
        raise OptionError("it is encrypted with ansible-vault, which the host cannot read; decrypt it on the host")

    return csv_tables.decode_text(content, encoding)


def _find_table(text: str) -> csv_tables.Table:
    table = csv_tables.find_table(text, set(_REQUIRED_COLUMNS).issubset)
    if table is None:
        cause = (
            "it has no header with the columns file and password; add a first line that names its columns, such as "
            "file,password or file,owner,password"
        )
        if csv_tables.is_unreadable(text):
            cause = f"{explain_unreadable('it')}. As it is read now, {cause}"
        raise OptionError(cause)
    if any(table.columns.count(column) > 1 for column in _COLUMNS):
        raise OptionError(f"the header in line {table.header_line} has file, owner or password twice; rename one")
    return table


def _parse_rows(table: csv_tables.Table) -> Iterator[Row]:
    """Yield the rows that are not empty."""
    for record in table.records:
        if record.has_surplus:
            raise OptionError(
                f"line {record.line} has more cells than the header; put quotes around its owner and password"
            )

        file = record.cells.get("file", "")
        owner = record.cells.get("owner", "")
        password = record.cells.get("password", "")
        if (file + owner + password).strip():
            cleaned_owner = csv_tables.clean_cell(owner).replace("\xa0", " ")
            yield Row(record.line, csv_tables.clean_cell(file), cleaned_owner, password)
