# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What comes of the items of a source: counted, listed, and none of their content kept.

An item is one message or file of a source. ``decrypted`` came out; ``kept`` has nothing to decrypt and is as it was;
``failed`` has the class of its error (``_errors.DataError`` and others) as its reason. A mailbox keeps failed items as
they were.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import optional_programs
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HostError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import ItemRow, SourceFacts

DECRYPTED = "decrypted"
KEPT = "kept"
FAILED = "failed"
#: Failures that a result lists; the report has all of them.
MOST_FAILURES = 100


def _names(error_class: type[HostError]) -> Iterator[str]:
    yield error_class.__name__
    for subclass in error_class.__subclasses__():
        yield from _names(subclass)


#: Reasons that lie in this host, a file or a token, and not in the data: mended, the same item may come out.
OBSTACLES = frozenset(_names(HostError))


@dataclass(frozen=True)
class Source:
    """One item of ``sources``: absolute paths, and what kind of source it is (``auto`` until it was looked at)."""

    src: str
    dest: str
    kind: str
    files: tuple[str, ...] = ()


@dataclass(frozen=True)
class Made:
    """What came of a source.

    Attributes:
        source: with its kind.
        after: the state of its output, where that is one file; empty: there is none.
        files: of a volume or folder, the paths of the files that were made, now or before; of a Maildir, of those that
            are no mails.
    """

    source: Source
    after: FileState
    files: frozenset[str] = field(default=frozenset(), repr=False)


@dataclass(frozen=True)
class Item:
    """What came of one item.

    Attributes:
        name: which one in its source: a file's path below it, or the number of a mail, from 1; "" when it is alone.
        status: DECRYPTED, KEPT or FAILED.
        reason, detail: class of the error, and one sentence.
        key_ids: of the keys that opened it or parts of it.
        message_id: of a mail, as its header says.
        offset: of a mail in its mailbox, in bytes; -1 elsewhere.
        signers: who signed what was taken out of a signature, when that was asked for.
    """

    name: str
    status: str
    reason: str = ""
    detail: str = ""
    key_ids: tuple[str, ...] = ()
    message_id: str = ""
    offset: int = -1
    signers: tuple[str, ...] = ()

    def public(self) -> ItemRow:
        """As it is reported: without what says nothing."""
        # A file name may be no UTF-8.
        name = self.name.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")
        row: ItemRow = {"item": name, "status": self.status}
        if self.reason:
            row["reason"] = self.reason
        if self.detail:
            row["detail"] = self.detail
        if self.message_id:
            row["message_id"] = self.message_id
        if self.key_ids:
            row["key_ids"] = list(self.key_ids)
        if self.signers:
            row["signed_by"] = list(self.signers)
        if self.offset >= 0:
            row["offset"] = self.offset
        return row


def describe_failure(error: KeyopsError, name: str = "") -> Item:
    """The item that an error is the reason of."""
    return Item(name, FAILED, type(error).__name__, str(error))


def line_of(src: str, item: Item) -> bytes:
    """An item as a line of the report."""
    row = {"src": src, **item.public()}
    return json.dumps(row, ensure_ascii=True, sort_keys=True).encode() + b"\n"


@dataclass
class Tally:
    """The items of the source ``src``, counted. ``line`` gets every item as a line of the report, in their order.

    ``obstacles`` counts those that failed for a reason of ``OBSTACLES``; ``obstacle`` is the first, as people read it.
    ``read`` and ``written`` are the bytes of all items, in the source and in the output.
    """

    src: str = ""
    line: Callable[[bytes], object] | None = None
    counts: dict[str, int] = field(default_factory=lambda: {DECRYPTED: 0, KEPT: 0, FAILED: 0})
    failures: list[ItemRow] = field(default_factory=list)
    key_ids: dict[str, int] = field(default_factory=dict)
    reasons: dict[str, int] = field(default_factory=dict)
    obstacles: int = 0
    obstacle: str = ""
    read: int = 0
    written: int = 0

    def add(self, item: Item, read: int = 0, written: int = 0) -> None:
        """Count one item, which has so many bytes in the source and in the output."""
        self.counts[item.status] += 1
        self.read += read
        self.written += written
        for key_id in item.key_ids:
            self.key_ids[key_id] = self.key_ids.get(key_id, 0) + 1

        if item.status == FAILED:
            self.reasons[item.reason] = self.reasons.get(item.reason, 0) + 1
            if len(self.failures) < MOST_FAILURES:
                self.failures.append(item.public())

        if item.reason in OBSTACLES:
            self.obstacles += 1
            if not self.obstacle:
                name = item.public()["item"]
                location = f"{self.src}: {name}" if name else self.src
                self.obstacle = f"{location}: {item.detail}"

        if self.line is not None:
            self.line(line_of(self.src, item))

    def require_complete(self, source_size: int, output_size: int | None = None) -> None:
        """See at the end of a source that its items are all of it, and all of the output.

        Whatever form a source has: what is in no item would be missing without a word.

        Raises:
            HostError: bytes are missing. The output gets no name.
        """
        self._require_covered("source", self.read, source_size)
        if output_size is not None:
            self._require_covered("output", self.written, output_size)

    def _require_covered(self, label: str, covered_size: int, total_size: int) -> None:
        """Raise HostError unless the items' sizes add up to the size of the source or output that ``label`` names."""
        if covered_size != total_size:
            raise HostError(
                f"{self.src}: the items cover {covered_size} bytes of the {label}, which has {total_size}; nothing was "
                "written because data would be lost. This is a defect: please report it"
            )

    def facts(self) -> SourceFacts:
        """For the result: counts, the keys that were used, the reasons of failures, and the first of these."""
        facts: SourceFacts = {
            "items": sum(self.counts.values()),
            "decrypted": self.counts[DECRYPTED],
            "kept": self.counts[KEPT],
            "failed": self.counts[FAILED],
            "key_ids": dict(sorted(self.key_ids.items())),
            "reasons": dict(sorted(self.reasons.items())),
            "failures": self.failures,
        }
        if "DataUnsupported" in self.reasons:
            missing_programs = optional_programs.list_missing()
            if missing_programs:
                facts["missing_programs"] = missing_programs
        return facts


class FileTally(Tally):
    """The items of one file in a folder, which count for the folder as well."""

    def __init__(self, directory_tally: Tally, path: str) -> None:
        super().__init__(os.path.join(directory_tally.src, path))
        self._whole = directory_tally
        self._path = path

    def add(self, item: Item, read: int = 0, written: int = 0) -> None:
        super().add(item, read, written)
        qualified_name = f"{self._path}:{item.name}" if item.name else self._path
        self._whole.add(replace(item, name=qualified_name))
