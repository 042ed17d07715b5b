# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What was decrypted before: one file per source below the state folder, and one with the items of a mailbox.

So a run that finds everything done needs no key for it, and the report can be written again at any time. They hold no
content. A source that changed since, an output that is not as it was left, or new keys where something failed, make the
work necessary again.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.kept_plaintext import Origin
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileMissing, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import SourceFacts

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
    """The content of a source's file."""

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
class Done:
    """One source as it was done.

    Attributes:
        source: with its kind.
        before: the source's state then (``output.state_of``).
        after: the output's; empty when there is none.
        key_ids: of all keys that were there, used or not, and need not be tried again; none where something of this
            host stood in the way.
        facts: counts and failures, as in the result.
        lines: the items' lines of a report, where they are not in a file of their own.
    """

    source: Source
    before: FileState
    after: FileState
    key_ids: tuple[str, ...]
    facts: SourceFacts
    lines: tuple[str, ...] = field(default=(), repr=False)


def find_folder(state_dir: str) -> str:
    """Where these files are."""
    return os.path.join(state_dir, "data")


def name_items_file(state_dir: str, source: Source) -> str:
    """The file with the items of a source."""
    return os.path.join(find_folder(state_dir), f"{_make_name(source)}.items")


def name_made_file(state_dir: str, source: Source) -> str:
    """The file with what was made of a volume (``efs_outputs``)."""
    return os.path.join(find_folder(state_dir), f"{_make_name(source)}.made")


def _build_outcome_path(state_dir: str, source: Source) -> str:
    """Return the path of the state file with a source's outcome."""
    return os.path.join(find_folder(state_dir), f"{_make_name(source)}.json")


def read(state_dir: str, source: Source, of_any_kind: bool = False) -> Done | None:
    """What was done with this source and output; None when nothing is known, or it cannot be read.

    A file that is not as it should be costs no more than doing the work again.
    """
    existing = safe_files.read_existing(_build_outcome_path(state_dir, source))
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
    return Done(detected, stored["source"], stored["output"], tuple(stored["keys"]), facts, tuple(stored["lines"]))


def is_ours(state_dir: str, source: Source, state: FileState) -> bool:
    """Whether an output of this state was left by an earlier run, of this source."""
    outcome = read(state_dir, source, of_any_kind=True)  # a run may have copied the source before its kind was given
    return outcome is not None and outcome.after == state


def read_facts(state_dir: str, source: Source) -> SourceFacts | Origin:
    """The counts of the run that wrote this source's output; empty if they are unknown."""
    outcome = read(state_dir, source, of_any_kind=True)
    if outcome and outcome.after:
        return outcome.facts
    return Origin()


def write(state_dir: str, outcomes: Sequence[Done]) -> None:
    """Keep what was done.

    Raises:
        FileError: the state folder cannot be used.
    """
    if not outcomes:
        return
    safe_files.make_private_folder(find_folder(state_dir))

    files = []
    for outcome in outcomes:
        stored: _StoredOutcome = {
            "format": _FORMAT,
            "src": outcome.source.src,
            "dest": outcome.source.dest,
            "kind": outcome.source.kind,
            "source": outcome.before,
            "output": outcome.after,
            "keys": sorted(outcome.key_ids),
            "facts": outcome.facts,
            "lines": list(outcome.lines),
        }
        path = _build_outcome_path(state_dir, outcome.source)
        files.append(safe_files.NewFile(path, canonical.dumps(stored)))
    safe_files.replace_all(files)


def has_lines(state_dir: str, outcome: Done) -> bool:
    """Whether the items of a source are known, as a report needs them."""
    return bool(outcome.lines) or os.path.isfile(name_items_file(state_dir, outcome.source))


def read_lines(state_dir: str, outcome: Done) -> Iterator[bytes]:
    """The items of a source, as lines of JSON.

    Raises:
        FileError: they cannot be read.
    """
    if outcome.lines:
        for line in outcome.lines:
            yield line.encode() + b"\n"
        return

    path = name_items_file(state_dir, outcome.source)
    try:
        with streamed_output.opened(path) as descriptor, os.fdopen(os.dup(descriptor), "rb") as file:
            yield from file
    except FileMissing:
        return


def forget(state_dir: str, sources: Sequence[Source]) -> None:
    """Remove what is known of these sources: something else says that they are done (a sealed folder).

    Raises:
        FileError: it cannot be removed.
    """
    for source in sources:
        paths = (
            name_items_file(state_dir, source),
            name_made_file(state_dir, source),
            _build_outcome_path(state_dir, source),
        )
        for path in paths:
            if os.path.lexists(path):
                safe_files.remove(path)


def _make_name(source: Source) -> str:
    return canonical.hash_bytes(canonical.dumps([source.src, source.dest]))
