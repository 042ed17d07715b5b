# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write the files of audits and reports on the controller. No other code accesses them.

- Every file is written atomically and is private to the user (0600, directories 0700). Only metrics are public (0644).
- A damaged file from an earlier audit is an error that names the file and the remedy. Without the stored event log
  head, a rollback of the log would go unnoticed; without the history, the report would look like the first one.
"""

from __future__ import annotations

import itertools
import json
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, cast

from ....module_utils._base.errors import FileError, FormatError, OptionError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.fs import safe_files
from ....module_utils._base.fs.draft_files import NewFile
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol.common import LogHead
from ....module_utils._protocol.fleet_audit import HistoryEntry, Outcome
from ..audit.audit_outcome import FORMAT

OUTCOME = "audit.json"
HEAD = "head.json"
HISTORY = "history"
#: The most bytes in audit.json, which grows with the fleet: 100,000 keys need 150 MB.
_MAX_OUTCOME_BYTES = 1 << 31
#: The most bytes in any other file.
_MAX_SMALL_FILE_BYTES = 1 << 20
#: The number of list items that are encoded as JSON in one call. Encoding them one by one takes 50 % longer.
_ROWS_PER_BATCH = 500


@dataclass(frozen=True)
class StoredHeads:
    """The heads of the event log that past audits observed.

    Attributes:
        last: The head at the last audit. Its number is 0 if the log was empty.
        lost: Earlier heads that the log has lost, and whose loss the operator has not acknowledged.
    """

    last: Head | None
    lost: tuple[Head, ...] = ()

    @property
    def expected(self) -> tuple[Head, ...]:
        """The events (number and digest) that past audits saw at the end of the log, and that it must still contain.

        The entry for an empty log is omitted, since it proves nothing.
        """
        heads = list(self.lost)
        if self.last:
            heads.append(self.last)
        return tuple(head for head in heads if head.number > 0)


def require_absolute(path: str, option: str) -> str:
    """Return the normalized path; raise OptionError for ``option`` unless the path is absolute."""
    if not os.path.isabs(path):
        raise OptionError(f"{option}: must be an absolute path on the controller")
    return os.path.normpath(path)


def read_outcome(directory: str) -> Outcome | None:
    """Read the last audit's results from audit.json, or return None if the file does not exist.

    Raises:
        FileError: The file is unreadable or damaged.
    """
    return _read_json_file(
        f"{directory}/{OUTCOME}", _validate_outcome, "run the audit again, which rewrites it", _MAX_OUTCOME_BYTES
    )


def read_heads(directory: str) -> StoredHeads:
    """Read the number and digest of the last log event as past audits stored them, to detect a rollback of the log.

    Raises:
        FileError: The file is unreadable or damaged.
    """
    remedy = (
        "restore it from a backup, or add the head from an earlier audit.json (vault.head) to keyops_expected_heads "
        "and remove the file; without a head, the audit cannot detect a rollback of the event log"
    )
    heads = _read_json_file(f"{directory}/{HEAD}", _parse_heads, remedy)
    if heads is None:
        return StoredHeads(None)
    return heads


def read_history(directory: str) -> list[HistoryEntry]:
    """Read the time and summary of each past audit, the oldest first.

    Raises:
        FileError: A file is unreadable or damaged.
    """
    history_directory = f"{directory}/{HISTORY}"
    try:
        names = os.listdir(history_directory)
    except FileNotFoundError:
        return []
    except OSError as error:
        raise FileError(f"{history_directory}: {error.strerror}; find out who changed its mode or owner") from error

    remedy = "restore it from a backup, or remove it, which omits that audit from the report's chart"
    entries = []
    for name in sorted(names):
        if name.startswith(".") or not name.endswith(".json"):
            continue
        entry = _read_json_file(f"{history_directory}/{name}", _validate_history_entry, remedy)
        if entry is not None:
            entries.append(entry)
    return entries


def build_outcome_files(directory: str, outcome: Outcome, heads: StoredHeads | None) -> list[NewFile]:
    """Prepare the files that store an audit's results, without writing them.

    These are audit.json, the audit's entry in the history, and head.json with ``heads``: the number and digest of the
    last log event, as audits saw it. Without ``heads`` (an audit without a vault), head.json is left unchanged.
    """
    entry = HistoryEntry(time=outcome["time"], summary=outcome["summary"])
    if "limit" in outcome:
        entry["limit"] = outcome["limit"]
    entry_name = outcome["time"].replace(":", "")
    files = [
        build_streamed_json_file(f"{directory}/{OUTCOME}", lambda: outcome),
        build_json_file(f"{directory}/{HISTORY}/{entry_name}.json", entry),
    ]

    if heads and heads.last:
        content: dict[str, object] = dict(_head_to_json(heads.last))
        if heads.lost:
            content["missed"] = [_head_to_json(head) for head in heads.lost]
        files.append(build_json_file(f"{directory}/{HEAD}", content))
    return files


def build_text_file(path: str, text: str, mode: int = 0o600) -> NewFile:
    """Prepare a UTF-8 file for writing. Invalid Unicode, as in some file names, is replaced with question marks."""
    return NewFile(path, text.encode("utf-8", "replace"), mode)


def build_json_file(path: str, value: object) -> NewFile:
    """Prepare a JSON file for writing."""
    return NewFile(path, b"".join(_encode_json(value)))


def build_streamed_json_file(path: str, build: Callable[[], object]) -> NewFile:
    """Prepare a JSON file whose complete text is never in memory.

    ``build`` returns the value to encode. It is called each time the file is compared or written.
    """
    return NewFile(path, b"", extra_chunks=_Chunks(lambda: _encode_json(build())))


def build_streamed_text_file(path: str, stream: Callable[[], Iterator[str]]) -> NewFile:
    """Prepare a UTF-8 file from the text that ``stream`` yields each time the file is compared or written."""
    return NewFile(path, b"", extra_chunks=_Chunks(lambda: map(str.encode, stream())))


@dataclass(frozen=True)
class _Chunks:
    """A file's content in chunks, which can be iterated more than once."""

    generate: Callable[[], Iterator[bytes]]

    def __iter__(self) -> Iterator[bytes]:
        """Generate the content again."""
        return self.generate()


def _encode_json(value: object) -> Iterator[bytes]:
    """Yield a value's JSON encoding in chunks of ASCII, followed by a newline."""
    for text in _stream_json(value):
        yield text.encode("ascii")
    yield b"\n"


def _stream_json(value: object) -> Iterator[str]:
    """Yield the same text as ``json.dumps``, in chunks. Lists and iterators in a dictionary are encoded in batches."""
    if not isinstance(value, dict) or not value:
        yield json.dumps(value)
        return

    prefix = "{"
    for name, member in value.items():
        yield f"{prefix}{json.dumps(name)}: "
        prefix = ", "
        if isinstance(member, (list, Iterator)):
            yield from _stream_json_array(member)
        else:
            yield from _stream_json(member)
    yield "}"


def _stream_json_array(items: Iterable[object]) -> Iterator[str]:
    """Yield the text of a JSON array in chunks, each with a batch of items."""
    yield "["
    if isinstance(items, list) and len(items) == 1:
        # A single item may be large: a SARIF log has all its results in one run.
        yield from _stream_json(items[0])
    else:
        remaining = iter(items)
        separator = ""
        while batch := list(itertools.islice(remaining, _ROWS_PER_BATCH)):
            without_brackets = json.dumps(batch)[1:-1]
            yield separator + without_brackets
            separator = ", "
    yield "]"


def create_private_directory(path: str) -> None:
    """Create a directory if it is missing, and set its mode to 0700.

    Raises:
        FileError: The directory cannot be created, or belongs to another user.
    """
    safe_files.create_private_directory(path)
    try:
        if os.stat(path).st_mode & 0o777 != 0o700:
            os.chmod(path, 0o700)
    except OSError as error:
        raise FileError(f"{path}: its mode cannot be set to 0700 ({error.strerror}); use another directory") from error


def list_differing(files: Sequence[NewFile]) -> list[NewFile]:
    """Return the files that are missing on disk, or have a different content or mode there.

    Raises:
        FileError: A path exists but is not a readable regular file.
    """
    return [file for file in files if _differs(file)]


def write_files(files: Sequence[NewFile]) -> None:
    """Write each file atomically.

    Raises:
        FileError: A directory is not writable, or the disk is full.
    """
    safe_files.replace_all(files)


def _differs(file: NewFile) -> bool:
    """Return whether the file is missing on disk, or has a different content or mode there."""
    if os.path.islink(file.path) or not os.path.isfile(file.path):
        return safe_files.read_existing(file.path) is None  # This raises unless the file is missing.

    try:
        with open(file.path, "rb") as existing:
            mode = stat.S_IMODE(os.fstat(existing.fileno()).st_mode)
            if mode != file.mode:
                return True
            for chunk in itertools.chain([file.content], file.extra_chunks):
                if existing.read(len(chunk)) != chunk:
                    return True
            return existing.read(1) != b""
    except OSError as error:
        raise FileError(f"{file.path}: {error.strerror}; find out who changed its mode or owner") from error


def _head_to_json(head: Head) -> LogHead:
    """Convert the number and digest of the last log event to their JSON form."""
    return {"number": head.number, "digest": head.digest}


def _read_json_file[ValueT](
    path: str, convert: Callable[[Any], ValueT], remedy: str, limit: int = _MAX_SMALL_FILE_BYTES
) -> ValueT | None:
    """Read a JSON file from an earlier audit and pass its value to ``convert``. Return None if it does not exist.

    Raises:
        FileError: The file is unreadable or damaged. If it is damaged, the message ends with ``remedy``.
    """
    existing = safe_files.read_existing(path, limit)
    if existing is None:
        return None

    try:
        encoding = json.detect_encoding(existing.content)
        text = existing.content.decode(encoding, "surrogatepass")
        del existing  # Otherwise a large file is in memory twice, in addition to the parsed value.
        return convert(_parse_json(text))
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError, FormatError) as error:
        fault = "it is not valid JSON" if isinstance(error, ValueError) else "its JSON is not what an audit writes"
        raise FileError(
            f"{path}: this file from an earlier audit is damaged or was replaced ({fault}); {remedy}"
        ) from error


def _parse_json(text: str) -> Any:
    """Parse JSON so that equal strings share one object, because audit findings repeat host, path, title and remedy."""
    strings = {"": ""}

    def read_object(members: list[tuple[str, Any]]) -> dict[str, Any]:
        """Build the dictionary for one JSON object, reusing strings that have occurred before."""
        result = {}
        for name, value in members:
            if isinstance(value, str):
                result[name] = strings.setdefault(value, value)
            else:
                result[name] = value
        return result

    return json.loads(text, object_pairs_hook=read_object)


def _validate_outcome(value: Any) -> Outcome:
    """Check that the parsed audit.json has the supported format and counts of findings, and return it."""
    if value["format"] != FORMAT:
        raise FormatError("unsupported format")
    value["summary"]["findings"].items()  # This raises unless the counts are a dictionary.
    return cast(Outcome, dict(value))


def _parse_heads(value: Any) -> StoredHeads:
    """Validate the parsed file head.json, in which audits note the event log's last entry to detect a rollback.

    Return the number and digest of the entry that the last audit noted, and of earlier ones that the log has lost.
    """
    last = _parse_head(value)
    missed = tuple(_parse_head(head) for head in value.get("missed", []))
    return StoredHeads(last, missed)


def _parse_head(value: Any) -> Head:
    """Validate the JSON object with the number and digest of the last log event, and return them."""
    number = value["number"]
    if not isinstance(number, int) or isinstance(number, bool) or number < 0:
        raise FormatError("not a number")
    return Head(number, check_digest(value["digest"]))


def _validate_history_entry(value: Any) -> HistoryEntry:
    """Check the time and the counts of findings in a past audit's parsed summary, and return the summary."""
    times.parse(value["time"])
    counts = value["summary"]["findings"].values()
    if not all(isinstance(count, int) for count in counts):
        raise FormatError("not numbers")
    return cast(HistoryEntry, dict(value))
