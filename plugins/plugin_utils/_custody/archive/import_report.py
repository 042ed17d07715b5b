# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the report of an import: a CSV row for each key in each file, and for each file without a key (move-in.md).

Names come from certificates and from the list, so cells are escaped against spreadsheet formulas. Rows are spooled to a
temporary file, which contains only public facts.
"""

from __future__ import annotations

import contextlib
import csv
import io
import os
import re
import tempfile
from collections.abc import Iterable, Iterator
from typing import IO, TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import FileError, ImportIncomplete, OptionError, PostQuantumLayerRefused
from ....module_utils._base.formats import csv_tables
from ....module_utils._base.formats.names import escape_controls, list_first
from ....module_utils._base.fs import safe_files
from ....module_utils._base.fs.draft_files import NewFile
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.common import ErrorRow, TaskResult
from ..._ansible.failures import Failure
from .archive_decisions import SIGNING_REFUSALS

_COLUMNS = ("file", "line", "state", "owner", "key_id", "algorithm", "subject", "not_after", "error_class", "reason")
#: Matches the beginning of a report, even after a spreadsheet has saved it again.
_HEADER = re.compile(rb'(?:\xef\xbb\xbf)?"?file"?[,;\t]"?line"?[,;\t]"?state')
#: The states, and how the summary describes them.
_STATES = {
    "archived": "key(s) archived",
    "dual-use": "dual-use key(s) not archived, because they may sign. Keep the old archive for these",
    "signing": "signing key(s) not archived; they protect no data",
    "refused": "key(s) refused for another reason. Keep the old archive for these",
    "alarm": "key(s) may sign, and are already in the vault: ALARM",
    "failed": "file(s) or key(s) could not be imported. Keep the old archive for these",
    "accepted": "file(s) do not open, which is accepted. Keep the old archive for these",
    "skipped": "file(s) not in the list or without a key, used only as evidence",
}
#: By state, the maximum number of rows that the summary names.
_MAX_NAMED_ROWS = {"alarm": 10, "failed": 10, "refused": 5, "accepted": 5, "dual-use": 3}
#: The states that fail the task, each with its cause, and its remedy's text and action.
_FAILURES = {
    "alarm": (
        "archived key(s) may sign",
        "check the evidence, and revoke their certificates if it is genuine",
        "investigate",
    ),
    "failed": (
        "file(s) or key(s) could not be imported",
        "correct the list, the files or the agents, and run again",
        "correct",
    ),
}
#: The refusals for which a key is reported as a signing or dual-use key.
_SIGNING_KEY_REFUSALS = SIGNING_REFUSALS - {"UsageConflictRefused", "FrozenRefused"}
_UTF8_BYTE_ORDER_MARK = b"\xef\xbb\xbf"


class _KeyMembers(TypedDict, total=False):
    """The members of a key's row. A key with an error lacks the last three."""

    key_id: str | None
    owner: str
    algorithm: str | None
    subject: str | None
    not_after: str | None
    may_decrypt: bool
    refusal: ErrorRow | None
    alarm: bool
    changed: bool


class ReportRow(_KeyMembers):
    """One key in one file, or a file without a key. ``line`` is None for a file that is not in the list."""

    file: str
    line: int | None
    error: ErrorRow | None


class _Cells(ReportRow):
    """A row with the columns that are derived from it."""

    state: str
    error_class: str | None
    reason: str | None


@contextlib.contextmanager
def open_report(path: str | None, check_mode: bool) -> Iterator[Report]:
    """Yield an empty CSV report for a bulk import of PKCS#12 files; first raise OptionError if ``path`` is unusable."""
    if path is not None:
        path = os.path.abspath(path)
        _check_destination(path)
    with tempfile.TemporaryFile() as spool:
        yield Report(path, check_mode, spool)


def _check_destination(path: str) -> None:
    """Raise OptionError unless the CSV report of a key import can be written to this path.

    Only an earlier report is replaced, so that a mistyped path cannot destroy the list of files to import, or a vault.
    """
    try:
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as existing:
            beginning = existing.read(64)
            if beginning and not _HEADER.match(beginning):
                raise OptionError(f"report: {path} exists and is not the report of an import; name another file")
        if not os.path.isdir(os.path.dirname(path)):
            raise OptionError(f"report: the directory of {path} does not exist on the controller; create it")
        safe_files.check_target(path)
    except OSError as error:
        raise OptionError(f"report: {path}: {error.strerror}; name a file that can be written") from error
    except FileError as error:
        raise OptionError(f"report: {error.cause}", error.remedy) from error


class Report:
    """The rows of an import so far, and their counts. A key in several files has several rows, and counts once."""

    def __init__(self, path: str | None, check_mode: bool, spool: IO[bytes]) -> None:
        """Start an empty report of a key import. Its CSV lines are buffered in ``spool`` until written to ``path``."""
        self._path = path
        self._check_mode = check_mode
        self._spool = spool
        self._counts = dict.fromkeys(_STATES, 0)
        self._new_count = 0
        self._examples: dict[str, list[str]] = {state: [] for state in _STATES}
        self._owners: set[str] = set()
        self._accepted_lines: set[int] = set()

    def accept_lines(self, lines: Iterable[int]) -> None:
        """Note the lines of the list whose files do not open, and which the operator has accepted."""
        self._accepted_lines.update(lines)

    def add(self, rows: Iterable[ReportRow]) -> None:
        """Append and count the CSV report's rows for one batch of imported PKCS#12 files.

        A batch contains all copies of its keys, so a key in several files is counted once.
        """
        counted = set()
        for row in rows:
            cells = _add_derived_columns(row, is_accepted=row["line"] in self._accepted_lines)
            self._spool.write(_encode_csv_line(cells.get(column) for column in _COLUMNS))

            state = cells["state"]
            if "key_id" in row and (row["key_id"], state) in counted:
                continue
            counted.add((row.get("key_id"), state))
            self._add_to_summary(cells)

    def _add_to_summary(self, cells: _Cells) -> None:
        """Count a report row under its import outcome, such as ``failed``, and keep the first few as examples."""
        state = cells["state"]
        self._counts[state] += 1
        if cells.get("changed"):
            self._new_count += 1
        if state == "archived":
            self._owners.add(cells["owner"])

        if len(self._examples[state]) < _MAX_NAMED_ROWS.get(state, 0):
            line = f"line {cells['line']} {cells['file']}".rstrip()
            if state != "dual-use":
                line += f": {cells['reason']}"
            self._examples[state].append(escape_controls(line))

    def finish(self, file_count: int) -> TaskResult:
        """Write the CSV report, except in check mode, and return the task's result."""
        path = None if self._check_mode else self._path
        if path:
            self._spool.seek(0)
            header = _UTF8_BYTE_ORDER_MARK + _encode_csv_line(_COLUMNS)
            safe_files.replace(NewFile(path, header, extra_chunks=self._spool))

        counts = {"files": file_count, "owners": len(self._owners), "new": self._new_count}
        for state, count in self._counts.items():
            counts[state.replace("-", "_")] = count

        lines = [f"{file_count} file(s) in the list", *self._summarize()]
        if path:
            lines.append(f"Report: {path}")
        return {"changed": bool(self._new_count), "counts": counts, "report": path, "lines": lines}

    def _summarize(self) -> Iterator[str]:
        """Yield the summary lines of a key import: the count for each outcome, and a few examples of problems."""
        verb = "would be archived" if self._check_mode else "are archived"
        yield f"{self._counts['archived']} key(s) of {len(self._owners)} owner(s) {verb}, {self._new_count} of them new"

        for state, text in _STATES.items():
            count = self._counts[state]
            if state == "dual-use" and not count:
                yield "0 dual-use keys"
            if state == "archived" or not count:
                continue

            yield f"{count} {text}"
            examples = self._examples[state]
            if examples:
                for line in list_first(examples, len(examples), total=count):
                    yield f"  {line}"

    def report_unarchived(self, directory: str) -> None:
        """Report the decryption keys in a directory that were not archived."""
        if count := self._counts["dual-use"]:
            cause = f"{count} key(s) that may decrypt data are not archived, because they may also sign"
            messages.report(Message("import-has-dual-use-keys", cause, place=directory))
        if count := self._counts["refused"]:
            cause = f"{count} key(s) that may decrypt data are not archived"
            messages.report(Message("import-has-refused-keys", cause, place=directory))

    def find_failure(self) -> Failure | None:
        """Return why the import is incomplete, or None if it is complete."""
        failures = []
        for state, (cause, remedy, action) in _FAILURES.items():
            if self._counts[state]:
                error = ImportIncomplete(f"{self._counts[state]} {cause}", offer(remedy, action))
                failures.append(Failure.of_error(error))
        return Failure.join(failures)


def _add_derived_columns(row: ReportRow, is_accepted: bool) -> _Cells:
    """Return a row of the import report with the outcome (``state``), ``error_class`` and ``reason`` added."""
    problem = row["error"] or row.get("refusal")
    error_class = None
    reason = None
    if problem:
        error_class = problem.get("class")
        reason = problem.get("message")

    if row["error"]:
        state = "accepted" if is_accepted else "failed"
    elif "key_id" not in row:
        state = "skipped"
        reason = "it has no private key" if row["line"] else "it is not in the list"
    elif not problem:
        state = "archived"
    elif row["alarm"]:
        state = "alarm"
    elif problem["class"] in _SIGNING_KEY_REFUSALS:
        state = "dual-use" if row["may_decrypt"] else "signing"
    elif problem["class"] == PostQuantumLayerRefused.__name__:
        state = "failed"  # the key is eligible; once the agents are ready, another run archives it
    else:
        state = "refused"
    return {**row, "state": state, "error_class": error_class, "reason": reason}


def _encode_csv_line(cells: Iterable[object]) -> bytes:
    """Encode one CSV line, with an apostrophe before anything that a spreadsheet would evaluate as a formula."""
    escaped = []
    for cell in cells:
        text = "" if cell is None else str(cell)
        escaped.append(csv_tables.escape_formulas(escape_controls(text)))

    line = io.StringIO()
    csv.writer(line).writerow(escaped)
    return line.getvalue().encode("utf-8")
