# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Count and list the outcomes of a source's items, without keeping any of their content.

An item is one message or file of a source. Its status is ``decrypted``; ``kept`` if it has nothing to decrypt and is
unchanged; or ``failed``, with the class of its error (``errors.DataError`` and others) as the reason. A mailbox keeps
its failed items unchanged.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Callable

from ..._base.errors import HostError, KeyopsError
from ..._protocol.data_recovery import ItemRow, SourceFacts
from . import optional_programs
from .streamed_output import FileState

DECRYPTED = "decrypted"
KEPT = "kept"
FAILED = "failed"
#: The maximum number of failures that a result lists. The report has all of them.
MAX_LISTED_FAILURES = 100


def _list_class_names(error_class: type[HostError]) -> Iterator[str]:
    """Yield the names of an error class and of all its direct and indirect subclasses."""
    yield error_class.__name__
    for subclass in error_class.__subclasses__():
        yield from _list_class_names(subclass)


#: The error classes for problems with this host, a file or a token, not with the data. After a fix, a retry may work.
HOST_ERROR_NAMES = frozenset(_list_class_names(HostError))


@dataclass(frozen=True)
class Source:
    """An entry of the option ``sources``, with absolute paths. Its kind may be ``auto`` until it has been inspected."""

    src: str
    dest: str
    kind: str
    files: tuple[str, ...] = ()


@dataclass(frozen=True)
class SourceOutputs:
    """The outputs of one source.

    Attributes:
        source: The source, with its detected kind.
        output_state: The file state of the output, if that is a single file; empty if there is no output.
        files: For a volume or a directory, the paths of the files that this run or an earlier one wrote. For a Maildir,
            the paths of those that are not mails.
    """

    source: Source
    output_state: FileState
    files: frozenset[str] = field(default=frozenset(), repr=False)


@dataclass(frozen=True)
class ItemOutcome:
    """The outcome for one message or file of a source.

    Attributes:
        name: A file's path within the source, or a mail's number, from 1; empty if the source has only this item.
        status: DECRYPTED, KEPT or FAILED.
        reason: The name of the error class.
        detail: The error message, in one sentence.
        key_ids: The IDs of the keys that decrypted the item or parts of it.
        message_id: A mail's Message-ID header.
        offset: A mail's byte offset in its mailbox; -1 for other items.
        signers: The signers of content that was extracted from a signature, with the option ``unwrap_signatures``.
    """

    name: str
    status: str
    reason: str = ""
    detail: str = ""
    key_ids: tuple[str, ...] = ()
    message_id: str = ""
    offset: int = -1
    signers: tuple[str, ...] = ()

    def to_row(self) -> ItemRow:
        """Return the outcome of decrypting this message or file as a dictionary for reports, without empty members."""
        # A file name may not be valid UTF-8.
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


def describe_failure(error: KeyopsError, name: str = "") -> ItemOutcome:
    """Return the report entry for a message or file, called ``name``, that this error kept from being decrypted."""
    return ItemOutcome(name, FAILED, type(error).__name__, str(error))


def format_report_line(src: str, item: ItemOutcome) -> bytes:
    """Return one line of JSON that reports whether a message or file of the input at the path ``src`` was decrypted."""
    row = {"src": src, **item.to_row()}
    return json.dumps(row, ensure_ascii=True, sort_keys=True).encode() + b"\n"


@dataclass
class Tally:
    """The running counts of the item outcomes of one source.

    Attributes:
        src: The path of the source.
        write_line: Receives each item as a line of the report, in order.
        counts: The number of items with each status.
        failures: The first failed items.
        key_ids: The number of items that each key decrypted.
        reasons: The number of failures of each error class.
        host_failure_count: The number of items that failed because of a problem on this host (``HOST_ERROR_NAMES``).
        first_host_failure: A human-readable description of the first such problem.
        bytes_read: The total size of the items in the source, in bytes.
        bytes_written: The total size of the items in the output, in bytes.
    """

    src: str = ""
    write_line: Callable[[bytes], object] | None = None
    counts: dict[str, int] = field(default_factory=lambda: {DECRYPTED: 0, KEPT: 0, FAILED: 0})
    failures: list[ItemRow] = field(default_factory=list)
    key_ids: dict[str, int] = field(default_factory=dict)
    reasons: dict[str, int] = field(default_factory=dict)
    host_failure_count: int = 0
    first_host_failure: str = ""
    bytes_read: int = 0
    bytes_written: int = 0

    def add(self, item: ItemOutcome, read: int = 0, written: int = 0) -> None:
        """Count one message or file as decrypted, unchanged or failed, and write its line of the report.

        ``read`` and ``written`` are its sizes in bytes in the input and in the output.
        """
        self.counts[item.status] += 1
        self.bytes_read += read
        self.bytes_written += written
        for key_id in item.key_ids:
            self.key_ids[key_id] = self.key_ids.get(key_id, 0) + 1

        if item.status == FAILED:
            self.reasons[item.reason] = self.reasons.get(item.reason, 0) + 1
            if len(self.failures) < MAX_LISTED_FAILURES:
                self.failures.append(item.to_row())

        if item.reason in HOST_ERROR_NAMES:
            self.host_failure_count += 1
            if not self.first_host_failure:
                name = item.to_row()["item"]
                location = f"{self.src}: {name}" if name else self.src
                self.first_host_failure = f"{location}: {item.detail}"

        if self.write_line is not None:
            self.write_line(format_report_line(self.src, item))

    def require_complete(self, source_size: int, output_size: int | None = None) -> None:
        """Check that the sizes of the counted messages and files add up to the size of the input, and of the output.

        The output is checked only if ``output_size`` is given. Whatever the input's format, bytes that belong to no
        message or file would otherwise be lost silently.

        Raises:
            HostError: The sizes differ. The output is then not moved to its final path.
        """
        self._require_covered("source", self.bytes_read, source_size)
        if output_size is not None:
            self._require_covered("output", self.bytes_written, output_size)

    def _require_covered(self, label: str, covered_size: int, total_size: int) -> None:
        """Raise HostError unless the processed messages and files (``covered_size``) add up to ``total_size`` bytes.

        ``label`` is ``source`` or ``output``, for the error message.
        """
        if covered_size != total_size:
            raise HostError(
                f"{self.src}: the items cover {covered_size} bytes of the {label}, which has {total_size}; nothing was "
                "written because data would be lost. This is a defect: please report it"
            )

    def summarize(self) -> SourceFacts:
        """Return the totals of one input's decryption, for the module's result.

        They are the numbers of messages and files by status, by key and by error class, and the first failures.
        """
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
    """The counts for one file in a directory, such as a mailbox. Its items also count for the directory."""

    def __init__(self, directory_tally: Tally, path: str) -> None:
        """Start counting the decryption outcomes within the file at ``path``; they also go to ``directory_tally``."""
        super().__init__(os.path.join(directory_tally.src, path))
        self._directory_tally = directory_tally
        self._path = path

    def add(self, item: ItemOutcome, read: int = 0, written: int = 0) -> None:
        """Count the decryption outcome of one message or member of this file, and also add it to the directory's.

        There, its name begins with the file's path. ``read`` and ``written`` are its input and output sizes in bytes.
        """
        super().add(item, read, written)
        qualified_name = f"{self._path}:{item.name}" if item.name else self._path
        self._directory_tally.add(replace(item, name=qualified_name))
