# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files that an audit keeps on the controller, and those of a report: read and written here and nowhere else.

- Every file appears whole or not at all, and is the user's own (0600, folders 0700); metrics are for everybody (0644).
- A kept file that is damaged is an error that names the file and the remedy. Without the kept head, a log that was
  rolled back would pass; without the history, the page would look like the first.
"""

from __future__ import annotations

import itertools
import json
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.fleet_audit import (
    HistoryEntry,
    LogHead,
    Outcome,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.audit_outcome import FORMAT

OUTCOME = "audit.json"
HEAD = "head.json"
HISTORY = "history"
#: Bytes of an outcome, which grows with the fleet (100,000 keys make 150 MB), and of the small files.
_OUTCOME_LIMIT, _SMALL_LIMIT = 1 << 31, 1 << 20
#: Items of a list that become JSON together. One by one takes half as long again.
_ROWS_AT_ONCE = 500
_Read = TypeVar("_Read")


@dataclass(frozen=True)
class KeptHeads:
    """Heads of the event log at past audits.

    Attributes:
        last: of the last audit; its number is 0 where the log was empty.
        missed: earlier heads that the log has lost, and whose loss nobody has acknowledged.
    """

    last: Head | None
    missed: tuple[Head, ...] = ()

    @property
    def expected(self) -> tuple[Head, ...]:
        """The heads that the log must have. An empty log proves nothing."""
        heads = (*self.missed, *([self.last] if self.last else []))
        return tuple(head for head in heads if head.number > 0)


def require_absolute(path: str, option: str) -> str:
    """The path without a slash at its end.

    Raises:
        OptionError: unless it is an absolute path.
    """
    if not os.path.isabs(path):
        raise OptionError(f"{option}: must be an absolute path on the controller")
    return os.path.normpath(path)


def read_outcome(folder: str) -> Outcome | None:
    """The outcome of the last audit, or None.

    Raises:
        FileError: the file cannot be read, or is no outcome.
    """
    return _read(f"{folder}/{OUTCOME}", _read_outcome, "run the audit again, which rewrites it", _OUTCOME_LIMIT)


def read_heads(folder: str) -> KeptHeads:
    """The heads of the log at past audits.

    Raises:
        FileError: the file cannot be read, or holds no head.
    """
    remedy = (
        "restore it from a backup, or add the head from an earlier audit.json (vault.head) to keyops_expected_heads "
        "and remove the file; without a head, the audit cannot detect a rollback of the event log"
    )
    return _read(f"{folder}/{HEAD}", _read_heads, remedy) or KeptHeads(None)


def read_history(folder: str) -> list[HistoryEntry]:
    """Time and summary of past audits, the oldest first.

    Raises:
        FileError: a file cannot be read, or is no summary.
    """
    past = f"{folder}/{HISTORY}"
    try:
        names = sorted(name for name in os.listdir(past) if name.endswith(".json") and name[0] != ".")
    except FileNotFoundError:
        return []
    except OSError as error:
        raise FileError(f"{past}: {error.strerror}; find out who changed its mode or owner") from error
    remedy = "restore it from a backup, or remove it, which omits that audit from the report's chart"
    audits = [_read(f"{past}/{name}", _read_summary, remedy) for name in names]
    return [audit for audit in audits if audit is not None]


def make_outcome_files(folder: str, outcome: Outcome, heads: KeptHeads | None) -> list[NewFile]:
    """The files that an audit keeps. Without ``heads`` (no vault), the kept head stays."""
    short = HistoryEntry(time=outcome["time"], summary=outcome["summary"])
    if "limit" in outcome:
        short["limit"] = outcome["limit"]
    name = outcome["time"].replace(":", "")
    files = [
        make_streamed_json_file(f"{folder}/{OUTCOME}", lambda: outcome),
        make_json_file(f"{folder}/{HISTORY}/{name}.json", short),
    ]
    if heads and heads.last:
        missed = [_make_row(head) for head in heads.missed]
        files.append(
            make_json_file(f"{folder}/{HEAD}", {**_make_row(heads.last), **({"missed": missed} if missed else {})})
        )
    return files


def make_text_file(path: str, text: str, mode: int = 0o600) -> NewFile:
    """A file of text. Bytes that are no Unicode, as in some file names, become question marks."""
    return NewFile(path, text.encode("utf-8", "replace"), mode)


def make_json_file(path: str, value: object) -> NewFile:
    """A file of JSON."""
    return NewFile(path, b"".join(_encode_json(value)))


def make_streamed_json_file(path: str, build: Callable[[], object]) -> NewFile:
    """A file of JSON whose text is never in memory as a whole. ``build`` is called to compare it, and to write it."""
    return NewFile(path, b"", more=_StreamedJson(build))


@dataclass(frozen=True)
class _StreamedJson:
    build: Callable[[], object]

    def __iter__(self) -> Iterator[bytes]:
        return _encode_json(self.build())


def _encode_json(value: object) -> Iterator[bytes]:
    for text in _write_json(value):
        yield text.encode("ascii")
    yield b"\n"


def _write_json(value: object) -> Iterator[str]:
    """What ``json.dumps`` writes, in pieces: the lists in a dictionary so many items at once."""
    if not isinstance(value, dict) or not value:
        yield json.dumps(value)
        return
    for number, (name, item) in enumerate(value.items()):
        yield f"{', ' if number else '{'}{json.dumps(name)}: "
        yield from _write_rows(item) if isinstance(item, (list, Iterator)) else _write_json(item)
    yield "}"


def _write_rows(items: Iterable[object]) -> Iterator[str]:
    if isinstance(items, list) and len(items) == 1:  # SARIF has all in one run
        yield "["
        yield from _write_json(items[0])
    else:
        rows = iter(items)
        begin = "["
        while together := list(itertools.islice(rows, _ROWS_AT_ONCE)):
            yield begin + json.dumps(together)[1:-1]
            begin = ", "
        yield "[" if begin == "[" else ""
    yield "]"


def make_folder(path: str) -> None:
    """Make the folder if it is missing, and close it to other users.

    Raises:
        FileError: it cannot be made, or belongs to another user.
    """
    safe_files.make_private_folder(path)
    try:
        if os.stat(path).st_mode & 0o777 != 0o700:
            os.chmod(path, 0o700)
    except OSError as error:
        raise FileError(f"{path}: its mode cannot be set to 0700 ({error.strerror}); use another directory") from error


def list_differing(files: Sequence[NewFile]) -> list[NewFile]:
    """The files whose content or mode on disk differs.

    Raises:
        FileError: the name of a file belongs to something else.
    """
    return [file for file in files if _differs(file)]


def write_files(files: Sequence[NewFile]) -> None:
    """Write the files, each whole or not at all.

    Raises:
        FileError: a folder is not writable, or the disk is full.
    """
    safe_files.replace_all(files)


def _differs(file: NewFile) -> bool:
    if os.path.islink(file.path) or not os.path.isfile(file.path):
        return safe_files.read_existing(file.path) is None  # raises unless the file is missing
    try:
        with open(file.path, "rb") as existing:
            return (
                stat.S_IMODE(os.fstat(existing.fileno()).st_mode) != file.mode
                or any(existing.read(len(piece)) != piece for piece in itertools.chain([file.content], file.more))
                or existing.read(1) != b""
            )
    except OSError as error:
        raise FileError(f"{file.path}: {error.strerror}; find out who changed its mode or owner") from error


def _make_row(head: Head) -> LogHead:
    return {"number": head.number, "digest": head.digest}


def _read(path: str, form: Callable[[Any], _Read], remedy: str, limit: int = _SMALL_LIMIT) -> _Read | None:
    existing = safe_files.read_existing(path, limit)
    if existing is None:
        return None
    try:
        text = existing.content.decode(json.detect_encoding(existing.content), "surrogatepass")
        del existing  # otherwise a large outcome is there twice, beside what is made of it
        return form(_parse_json(text))
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError, FormatError) as error:
        fault = "it is not valid JSON" if isinstance(error, ValueError) else "its JSON is not what an audit writes"
        raise FileError(
            f"{path}: this file from an earlier audit is damaged or was replaced ({fault}); {remedy}"
        ) from error


def _parse_json(text: str) -> Any:
    """As ``json.loads``, but equal strings are one object: rows repeat their host, path, title and remedy."""
    share = {"": ""}.setdefault

    def read_object(members: list[tuple[str, Any]]) -> dict[str, Any]:
        return {name: share(value, value) if isinstance(value, str) else value for name, value in members}

    return json.loads(text, object_pairs_hook=read_object)


def _read_outcome(value: Any) -> Outcome:
    if value["format"] != FORMAT:
        raise FormatError("unsupported format")
    value["summary"]["findings"].items()
    return cast(Outcome, dict(value))


def _read_heads(value: Any) -> KeptHeads:
    return KeptHeads(_read_head(value), tuple(_read_head(head) for head in value.get("missed", [])))


def _read_head(value: Any) -> Head:
    number = value["number"]
    if not isinstance(number, int) or isinstance(number, bool) or number < 0:
        raise FormatError("not a number")
    return Head(number, check_digest(value["digest"]))


def _read_summary(value: Any) -> HistoryEntry:
    times.parse(value["time"])
    counts = value["summary"]["findings"].values()
    if not all(isinstance(count, int) for count in counts):
        raise FormatError("not numbers")
    return cast(HistoryEntry, dict(value))
