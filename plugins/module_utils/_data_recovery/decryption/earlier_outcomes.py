# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the outcome of each decrypted source in the state directory.

Each source has one file with its outcome, and a mailbox has another with its report lines. With them, a run that finds
all work done needs no key, and the report can be rewritten at any time. The files contain no decrypted content. A
source is decrypted again if it or its output has changed, or if items failed and new keys are available.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypedDict, cast

from ..._base.errors import FileMissing, FormatError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.data_recovery import SourceFacts
from . import streamed_output
from .item_outcomes import Source
from .plaintext_guard import Origin
from .streamed_output import FileState

_FORMAT = "keyops-data/1"
_FIELDS = {
    "src": str,
    "dest": str,
    "kind": str,
    "source": dict,
    "output": dict,
    "keys": list,
    "facts": dict,
    "lines": list,
}


class _StoredOutcome(TypedDict):
    """The JSON content of a source's outcome file."""

    format: str
    src: str
    dest: str
    kind: str
    source: FileState
    output: FileState
    keys: list[str]
    facts: SourceFacts
    lines: list[str]


@dataclass(frozen=True)
class SourceOutcome:
    """The recorded outcome of decrypting one source.

    Attributes:
        source: The source, with its detected kind.
        source_state: The source's file state when it was read.
        output_state: The output's file state; empty if there is no output.
        tried_key_ids: The IDs of all keys that were available, used or not, which need not be tried again. It is empty
            if a problem on this host caused a failure.
        facts: The counts and failures, as in the module's result.
        lines: The source's report lines, unless they are in a separate file.
    """

    source: Source
    source_state: FileState
    output_state: FileState
    tried_key_ids: tuple[str, ...]
    facts: SourceFacts
    lines: tuple[str, ...] = field(default=(), repr=False)


def get_directory(state_dir: str) -> str:
    """Return the subdirectory of ``state_dir`` in which the results of decrypting mail and files are recorded."""
    return os.path.join(state_dir, "data")


def get_items_path(state_dir: str, source: Source) -> str:
    """Return the path of the file in ``state_dir`` that lists which messages or files of an input were decrypted.

    ``source`` names the input, such as a mailbox or a directory, and its destination.
    """
    return os.path.join(get_directory(state_dir), f"{_build_base_name(source)}.items")


def get_journal_path(state_dir: str, source: Source) -> str:
    """Return the path of the state file that lists the files written while decrypting a directory or NTFS volume."""
    return os.path.join(get_directory(state_dir), f"{_build_base_name(source)}.made")


def _get_outcome_path(state_dir: str, source: Source) -> str:
    """Return the path of the state file that records the result of decrypting one input (``source``)."""
    return os.path.join(get_directory(state_dir), f"{_build_base_name(source)}.json")


def read(state_dir: str, source: Source, of_any_kind: bool = False) -> SourceOutcome | None:
    """Return the result that an earlier run recorded for decrypting ``source.src`` to ``source.dest``, or None.

    An invalid record is ignored, which only means that the work is repeated.

    Args:
        of_any_kind: Accept the record even if the earlier run treated the input as another format than ``source.kind``.
    """
    existing = safe_files.read_existing(_get_outcome_path(state_dir, source))
    if existing is None:
        return None
    try:
        stored = cast(_StoredOutcome, canonical.load_object(existing.content, _FORMAT, _FIELDS))
    except FormatError:
        return None
    if stored["src"] != source.src or stored["dest"] != source.dest:
        return None
    if not of_any_kind and source.kind not in ("auto", stored["kind"]):
        return None

    facts = stored["facts"]
    stored_facts: Mapping[str, object] = facts
    if "reasons" not in stored_facts:  # older records lack the counts by reason, so count their listed failures
        reasons = Counter(failure["reason"] for failure in facts["failures"])
        facts = {**facts, "reasons": dict(reasons)}

    detected = Source(source.src, source.dest, stored["kind"], source.files)
    return SourceOutcome(
        detected, stored["source"], stored["output"], tuple(stored["keys"]), facts, tuple(stored["lines"])
    )


def is_own_output(state_dir: str, source: Source, state: FileState) -> bool:
    """Return whether an existing file is the unmodified result of an earlier decryption of ``source``.

    ``state`` is the file's size, modification time and inode, which are compared with the recorded ones.
    """
    outcome = read(state_dir, source, of_any_kind=True)  # a run may have copied the source before its kind was given
    return outcome is not None and outcome.output_state == state


def read_facts(state_dir: str, source: Source) -> SourceFacts | Origin:
    """Return the counts of decrypted and failed messages or files from the run that wrote ``source.dest``.

    They include the number that each key decrypted. The result is empty if no such run is recorded.
    """
    outcome = read(state_dir, source, of_any_kind=True)
    if outcome and outcome.output_state:
        return outcome.facts
    return Origin()


def write(state_dir: str, outcomes: Sequence[SourceOutcome]) -> None:
    """Record the result of decrypting each input file or directory in the state directory, for later runs.

    Raises:
        FileError: The state directory cannot be used.
    """
    if not outcomes:
        return
    safe_files.create_private_directory(get_directory(state_dir))

    files = []
    for outcome in outcomes:
        stored: _StoredOutcome = {
            "format": _FORMAT,
            "src": outcome.source.src,
            "dest": outcome.source.dest,
            "kind": outcome.source.kind,
            "source": outcome.source_state,
            "output": outcome.output_state,
            "keys": sorted(outcome.tried_key_ids),
            "facts": outcome.facts,
            "lines": list(outcome.lines),
        }
        path = _get_outcome_path(state_dir, outcome.source)
        files.append(safe_files.NewFile(path, canonical.dumps(stored)))
    safe_files.replace_all(files)


def has_lines(state_dir: str, outcome: SourceOutcome) -> bool:
    """Return whether the JSON report lines of an earlier decryption still exist, in ``outcome`` or in a state file."""
    return bool(outcome.lines) or os.path.isfile(get_items_path(state_dir, outcome.source))


def read_lines(state_dir: str, outcome: SourceOutcome) -> Iterator[bytes]:
    """Yield the report lines that an earlier decryption has recorded: one JSON object per message or file.

    Raises:
        FileError: The file with the lines cannot be read.
    """
    if outcome.lines:
        for line in outcome.lines:
            yield line.encode() + b"\n"
        return

    path = get_items_path(state_dir, outcome.source)
    try:
        with streamed_output.open_regular_file(path) as descriptor, os.fdopen(os.dup(descriptor), "rb") as file:
            yield from file
    except FileMissing:
        return


def remove(state_dir: str, sources: Sequence[Source]) -> None:
    """Delete the files in ``state_dir`` that record the results of decrypting these input files or directories.

    They let later runs skip finished work, and are no longer needed once the output directory is marked as complete.

    Raises:
        FileError: A record cannot be removed.
    """
    for source in sources:
        paths = (
            get_items_path(state_dir, source),
            get_journal_path(state_dir, source),
            _get_outcome_path(state_dir, source),
        )
        for path in paths:
            if os.path.lexists(path):
                safe_files.remove(path)


def _build_base_name(source: Source) -> str:
    """Return the base name of the state files for one decryption, which is a hash of its input and output paths."""
    return canonical.hash_bytes(canonical.dumps([source.src, source.dest]))
