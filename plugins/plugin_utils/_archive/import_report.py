# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The report of an import: a CSV row for each key in each file, and for each file without one (windows.md).

Names come from certificates and from the list, so no cell can begin a formula. Rows are spooled to a temporary file,
which has only public facts.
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

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import Refusal
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.archive_decisions import SIGNS

_COLUMNS = ("file", "line", "state", "owner", "key_id", "algorithm", "subject", "not_after", "error_class", "reason")
#: Also after a spreadsheet has saved the report again.
_HEADER = re.compile(rb'(?:\xef\xbb\xbf)?"?file"?[,;\t]"?line"?[,;\t]"?state')
#: A spreadsheet that expects another delimiter begins cells there, too.
_FORMULA = re.compile(r"""(^|[;,])(?=[\s"]*[=+\-@])""")
#: The states, and how the summary describes them.
_STATES = {
    "archived": "key(s) archived",
    "dual-use": "dual-use key(s) not archived, because they may sign. Keep the old archive for these",
    "signing": "signing key(s) not archived; they protect no data",
    "refused": "key(s) refused for another reason. Keep the old archive for these",
    "alarm": "key(s) may sign, and are already in the vault: ALARM",
    "failed": "file(s) or key(s) could not be imported. Keep the old archive for these",
    "skipped": "file(s) not in the list or without a key, used only as evidence",
}
#: Rows of each state that the summary names.
_NAMED = {"alarm": 10, "failed": 10, "refused": 5, "dual-use": 3}


class _KeyMembers(TypedDict, total=False):
    """The members of a key's row. A key with an error lacks the last three."""

    key_id: str | None
    owner: str
    algorithm: str | None
    subject: str | None
    not_after: str | None
    may_decrypt: bool
    refusal: Refusal | None
    alarm: bool
    changed: bool


class ReportRow(_KeyMembers):
    """One key in one file, or a file without a key. ``line`` is None for a file that is not in the list."""

    file: str
    line: int | None
    error: Refusal | None


class _Cells(ReportRow):
    """A row with the columns that are derived from it."""

    state: str
    error_class: str | None
    reason: str | None


@contextlib.contextmanager
def opened(path: str | None, check_mode: bool) -> Iterator[Report]:
    """An empty report; raises OptionError before anything is imported if it could not be written."""
    if path is not None:
        path = os.path.abspath(path)
        _check_destination(path)
    with tempfile.TemporaryFile() as spool:
        yield Report(path, check_mode, spool)


def _check_destination(path: str) -> None:
    """Only an earlier report is replaced: a mistyped path must not cost the list or a vault."""
    try:
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as existing:
            if (beginning := existing.read(64)) and not _HEADER.match(beginning):
                raise OptionError(f"report: {path} exists and is not the report of an import; name another file")
        if not os.path.isdir(os.path.dirname(path)):
            raise OptionError(f"report: the directory of {path} does not exist on the controller; create it")
        safe_files.check_target(path)
    except OSError as error:
        raise OptionError(f"report: {path}: {error.strerror}; name a file that can be written") from error
    except FileError as error:
        raise OptionError(f"report: {error}") from error


class Report:
    """The rows so far, and their counts. A key that is in several files has several rows, and counts once."""

    def __init__(self, path: str | None, check_mode: bool, spool: IO[bytes]) -> None:
        self._path = path
        self._check_mode = check_mode
        self._spool = spool
        self._counts = dict.fromkeys(_STATES, 0)
        self._new = 0
        self._named: dict[str, list[str]] = {state: [] for state in _STATES}
        self._owners: set[str] = set()

    def add(self, rows: Iterable[ReportRow]) -> None:
        """The rows of one batch, which has all copies of its keys."""
        counted = set()
        for row in rows:
            cells = _describe(row)
            self._spool.write(_encode(cells.get(column) for column in _COLUMNS))
            state = cells["state"]
            if "key_id" in row and (row["key_id"], state) in counted:
                continue
            counted.add((row.get("key_id"), state))
            self._counts[state] += 1
            self._new += bool(row.get("changed"))
            if state == "archived":
                self._owners.add(row["owner"])
            if len(self._named[state]) < _NAMED.get(state, 0):
                reason = f": {cells['reason']}" if state != "dual-use" else ""
                self._named[state].append(show(f"  line {row['line']} {row['file']}".rstrip() + reason))

    def finish(self, files: int) -> TaskResult:
        """Write the report, except in check mode; returns the task's result."""
        path = None if self._check_mode else self._path
        if path:
            self._spool.seek(0)
            safe_files.replace(NewFile(path, b"\xef\xbb\xbf" + _encode(_COLUMNS), more=self._spool))
        counts = {state.replace("-", "_"): count for state, count in self._counts.items()}
        return {
            "changed": bool(self._new),
            "counts": {"files": files, "owners": len(self._owners), "new": self._new, **counts},
            "report": path,
            "lines": [f"{files} file(s) in the list", *self._summarize(), *([f"Report: {path}"] if path else [])],
        }

    def _summarize(self) -> Iterator[str]:
        verb = "would be archived" if self._check_mode else "are archived"
        yield f"{self._counts['archived']} key(s) of {len(self._owners)} owner(s) {verb}, {self._new} of them new"
        for state, text in _STATES.items():
            if state == "dual-use" or (self._counts[state] and state != "archived"):
                yield f"{self._counts[state]} {text if self._counts[state] else 'dual-use keys'}"
                yield from self._named[state]
                if 0 < len(self._named[state]) < self._counts[state]:
                    yield f"  and {self._counts[state] - len(self._named[state])} more"

    def list_warnings(self) -> list[str]:
        """About keys that only the old archive has, and about owners whose history may be split."""
        spellings: dict[str, list[str]] = {}
        for owner in sorted(self._owners):
            spellings.setdefault(owner.casefold(), []).append(owner)
        alike = [" and ".join(owners) for owners in spellings.values() if owners[1:]]
        warnings = []
        if kept := self._counts["dual-use"] + self._counts["refused"]:
            warnings.append(f"{kept} key(s) that may decrypt data are not archived; keep the old archive for them")
        if alike:
            warnings.append(
                f"{len(alike)} owner(s) are spelled in several ways and count as different people, such as "
                f"{show(alike[0])}; give each one spelling in the list, and run again"
            )
        return warnings

    def explain_failure(self) -> str:
        """Why the import is not complete; empty if it is."""
        causes = {
            "alarm": "archived key(s) may sign: check the evidence, and revoke their certificates if it is genuine",
            "failed": "file(s) or key(s) could not be imported: correct the list or the files, and run again",
        }
        return "; ".join(f"{self._counts[state]} {text}" for state, text in causes.items() if self._counts[state])


def _describe(row: ReportRow) -> _Cells:
    problem = row["error"] or row.get("refusal")
    error_class = problem.get("class") if problem else None
    reason = problem.get("message") if problem else None
    if row["error"]:
        state = "failed"
    elif "key_id" not in row:
        state = "skipped"
        reason = "it has no private key" if row["line"] else "it is not in the list"
    elif not problem:
        state = "archived"
    elif row["alarm"]:
        state = "alarm"
    elif problem["class"] in SIGNS - {"UsageConflictRefused", "FrozenRefused"}:
        state = "dual-use" if row["may_decrypt"] else "signing"
    else:
        state = "refused"
    return {**row, "state": state, "error_class": error_class, "reason": reason}


def _encode(cells: Iterable[object]) -> bytes:
    line = io.StringIO()
    csv.writer(line).writerow(_FORMULA.sub(r"\1'", show("" if cell is None else str(cell))) for cell in cells)
    return line.getvalue().encode("utf-8")
