# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the progress of a long decryption in a small file in the state directory.

The file is rewritten every few seconds and removed at the end. It contains only numbers, the start time and the path of
the source, so an operator or a monitoring agent may read it.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from typing import TypedDict

from ..._base.formats import canonical, times
from ..._base.fs import safe_files
from .item_outcomes import FAILED, Tally

#: The minimum number of seconds between two writes.
WRITE_INTERVAL = 5.0


class _Position(TypedDict):
    """The source that is being decrypted: ``source`` is its number, from 1, and ``sources`` is the total."""

    sources: int
    source: int
    src: str
    started: str


class _SourceProgress(TypedDict, total=False):
    """The progress within a source of many items; empty for other sources."""

    bytes: int
    size: int
    items: int
    failed: int


class Progress:
    """The file ``progress-<process ID>.json`` in a directory. If the directory is None, nothing is written."""

    def __init__(self, directory: str | None, source_count: int) -> None:
        """Prepare a progress file in ``directory`` for decrypting ``source_count`` inputs; None means no file."""
        self._path: str | None = None
        if directory is not None:
            self._path = os.path.join(directory, f"progress-{os.getpid()}.json")
        self._next_write_time = time.monotonic() + WRITE_INTERVAL
        self._written = False
        self._position: _Position = {
            "sources": source_count,
            "source": 0,
            "src": "",
            "started": times.format_time(times.now()),
        }

    def __enter__(self) -> Progress:
        return self

    def __exit__(self, *_exception: object) -> None:
        """Remove the progress file."""
        if self._written and self._path is not None:
            safe_files.remove(self._path)

    def begin_source(self, src: str) -> None:
        """Advance the progress counter to the next input to decrypt, whose path is ``src``."""
        self._position["source"] += 1
        self._position["src"] = src

    def add_finished_sources(self, count: int) -> None:
        """Count ``count`` more input files as processed, and rewrite the progress file, at most every few seconds."""
        self._position["source"] += count
        self._position["src"] = ""
        self._write({})

    def build_callback(self, size: int, tally: Tally) -> Callable[[int], None]:
        """Return a callback that takes the bytes decrypted so far, of an input's ``size``, for the progress file.

        The callback also writes the current numbers of processed and failed messages, from ``tally``.
        """

        def report_progress(processed_bytes: int) -> None:
            """Write the bytes and messages processed so far to the progress file, at most every few seconds."""
            source_progress: _SourceProgress = {
                "bytes": processed_bytes,
                "size": size,
                "items": sum(tally.counts.values()),
                "failed": tally.counts[FAILED],
            }
            self._write(source_progress)

        return report_progress

    def _write(self, source_progress: _SourceProgress) -> None:
        """Rewrite the progress file, unless it was written less than ``WRITE_INTERVAL`` seconds ago."""
        if self._path is None or time.monotonic() < self._next_write_time:
            return
        self._next_write_time = time.monotonic() + WRITE_INTERVAL

        safe_files.create_private_directory(os.path.dirname(self._path))
        content = canonical.dumps({**self._position, **source_progress})
        safe_files.replace(safe_files.NewFile(self._path, content))
        self._written = True
