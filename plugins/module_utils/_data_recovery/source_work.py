# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The sources of a task of data_recovery, one after the other: what earlier runs did, and what came of the rest.

Outputs appear whole, and what is known of a source is kept before its output gets its name (``earlier_outcomes``),
so a kill between the two costs the work, and no more. A file that was not made here from this source is never replaced.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    earlier_outcomes,
    optional_programs,
    process_pool,
    streamed_output,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import opaque_content
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.earlier_outcomes import Done
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import (
    Item,
    Made,
    Source,
    Tally,
    describe_failure,
    line_of,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import single_messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.progress import Progress
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import data_sources, single_outputs
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.data_places import Places
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.data_report import Report
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, HostError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import Options, Row

_SINGLES = ("message", "cms")
#: Sources that are one file each: so many are decrypted together, and so many bytes of them are written together.
_BATCH = 16
_MOST_WAITING = 64 << 20


class Work:
    """All sources of a task: what is done, and what came of them."""

    def __init__(self, task: HostTask[Options], places: Places) -> None:
        """
        Raises:
            FileError: something else is at the place of the report.
        """
        self._task = task
        self._state_dir = places.state_dir
        self._sources = places.sources
        self._report = Report(places.state_dir, places.report)
        self._overview = Report(places.state_dir, places.overview, "overview")
        self._report.require_ours()
        self._overview.require_ours()
        #: What the overview says of the case, by what that is.
        self.case: Mapping[str, str] = {}
        self._unwraps = bool(task.params.get("unwrap_signatures"))
        self._keys: Sequence[Decryptor] = ()
        self._key_ids: tuple[str, ...] = ()
        progress_folder = None if task.check_mode else earlier_outcomes.find_folder(self._state_dir)
        self._progress = Progress(progress_folder, len(places.sources))
        self._done: dict[int, Done] = {}
        self._changed: set[int] = set()
        self._lines: dict[int, streamed_output.Nowhere] = {}  # of what check mode did, and keeps nowhere
        self._kinds: dict[int, Source | KeyopsError] = {}
        self._obstacles: dict[int, Tally] = {}
        self._files: dict[int, set[str]] = {}  # of volumes
        for number, source in enumerate(places.sources):
            known = earlier_outcomes.read(self._state_dir, source)
            if (
                known is not None
                and known.facts.get("unwrapped", False) == self._unwraps
                and data_sources.is_as_left(known)
                and earlier_outcomes.has_lines(self._state_dir, known)
            ):
                self._done[number] = known

    def is_done(self) -> bool:
        """Whether earlier runs decrypted all of it."""
        return len(self._done) == len(self._sources) and not any(done.facts["failed"] for done in self._done.values())

    def look(self) -> None:
        """See that every source that is not done can be read, and what kind it is: before a key is opened.

        Raises:
            FileMissing, FileError: some cannot. The message has the first, and how many more there are.
        """
        unreadable: list[FileError] = []
        for number, source in enumerate(self._sources):
            if number not in self._done or self._done[number].facts["failed"]:
                try:
                    self._kinds[number] = data_sources.recognise_kind(source)
                except FileError as error:
                    unreadable.append(error)
                except KeyopsError as error:
                    self._kinds[number] = error
        if unreadable:
            more = f" (and {len(unreadable) - 1} more sources)" if len(unreadable) > 1 else ""
            raise type(unreadable[0])(f"sources: {unreadable[0]}{more}; nothing was decrypted")

    def decrypt(self, keys: Sequence[Decryptor]) -> None:
        """Do what is not done, after ``look``."""
        self._keys = keys
        self._key_ids = tuple(sorted(key.key_id for key in keys))
        open_sources: dict[int, Source] = {}
        refused: dict[int, KeyopsError] = {}
        for number, source in self._kinds.items():
            if isinstance(source, KeyopsError):
                if data_sources.is_large(self._sources[number]):
                    self._fail(number, self._sources[number], source)
                else:
                    refused[number] = source
            elif not self._has_tried_all_keys(number):
                open_sources[number] = source
        with self._progress, opaque_content.unwrapped(self._unwraps):
            singles = {number: self._sources[number] for number in refused}
            for number, source in open_sources.items():
                if source.kind in _SINGLES and not data_sources.is_large(source):
                    singles[number] = source
                else:
                    self._decrypt_many(number, source)
            self._decrypt_singles(singles, refused)

    def require_no_obstacle(self) -> None:
        """Raise HostError when something failed that lies in this host, a file or a token, and not in the data."""
        count = sum(tally.obstacles for tally in self._obstacles.values())
        if count:
            first = next(iter(self._obstacles.values())).obstacle
            raise HostError(
                f"{count} item{'s' * (count > 1)} failed because of a problem on this host, so nothing was sealed; "
                f"the first: {first}. Fix the problem, or leave that source out, and run again: the output so far is "
                "kept, and a recovery request stays open"
            )

    def result(self) -> FlowResult[None, Row]:
        """What the module returns; the report is written here."""
        rows = [self._make_row(number) for number in range(len(self._sources))]
        warnings = [
            f"{row['src']}: {row['failed']} of {row['items']} were not decrypted; see failures"
            for row in rows
            if row["failed"]
        ]
        written = [self._write_report(), self._write_overview(rows)]
        return FlowResult(any(written) or bool(self._changed), rows, warnings=warnings)

    def made(self) -> list[Made]:
        """What came of every source, for whoever seals the folder."""
        return [
            Made(self._done[number].source, self._done[number].after, frozenset(self._list_files(number)))
            for number in range(len(self._sources))
        ]

    def _list_files(self, number: int) -> set[str]:
        source = self._done[number].source
        if number in self._files or source.kind not in ("folder", "maildir"):
            return self._files.get(number, set())
        # An earlier run did it, and was killed before the folder was sealed. Not at the top: few sources are folders.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data import folder_tree

        return folder_tree.list_outputs(source.dest, earlier_outcomes.name_made_file(self._state_dir, source))

    def _has_tried_all_keys(self, number: int) -> bool:
        known = self._done.get(number)
        if known is None or not known.facts["failed"]:
            return known is not None
        if not set(known.facts.get("missing_programs", ())) <= set(optional_programs.list_missing()):
            return False  # one that may open more has been installed
        return set(self._key_ids) <= set(known.key_ids)

    def _make_row(self, number: int) -> Row:
        done = self._done[number]
        source = done.source
        changed = number in self._changed
        return {"src": source.src, "dest": source.dest, "kind": source.kind, "changed": changed, **done.facts}

    # --- sources that are one file each ---

    def _decrypt_singles(self, sources: dict[int, Source], refused: dict[int, KeyopsError]) -> None:
        numbers = sorted(sources)
        batches = [numbers[start : start + _BATCH] for start in range(0, len(numbers), _BATCH)]

        def work(batch: list[int]) -> list[single_messages.Single]:
            return [single_messages.recover(sources[number], self._keys, refused.get(number)) for number in batch]

        waiting: dict[int, single_messages.Single] = {}
        for batch, singles in zip(
            batches, process_pool.work_in_order(work, batches, process_pool.count_processes_for(self._keys))
        ):
            waiting.update(zip(batch, singles))
            if sum(len(single.content or b"") for single in waiting.values()) > _MOST_WAITING:
                self._write_singles(waiting)
                waiting = {}
            self._progress.items(len(batch))
        self._write_singles(waiting)

    def _write_singles(self, singles: dict[int, single_messages.Single]) -> None:
        items = {number: single.item for number, single in singles.items()}
        fresh: dict[int, single_messages.Single] = {}
        for number, single in singles.items():
            try:
                if single.content is not None and single_outputs.is_fresh(self._state_dir, single):
                    fresh[number] = single
            except KeyopsError as error:
                items[number] = describe_failure(error)
        if not self._task.check_mode:
            for number, refusal in single_outputs.create(self._state_dir, fresh).items():
                items[number] = describe_failure(refusal)
                del fresh[number]
        self._changed |= set(fresh)
        for number, single in singles.items():
            self._done[number] = self._make_single_outcome(number, single, items[number])
        if not self._task.check_mode:
            # After an obstacle the earlier output is still there, so the record of it must stay, too.
            written = [self._done[number] for number in singles if number in fresh or number not in self._obstacles]
            earlier_outcomes.write(self._state_dir, written)

    def _make_single_outcome(self, number: int, single: single_messages.Single, item: Item) -> Done:
        tally = Tally(single.source.src)
        tally.add(item)
        if single.content is not None and item is single.item and not self._task.check_mode:
            after = streamed_output.read_state_at(single.source.dest)
        else:
            after = None
        line = line_of(single.source.src, item).decode().rstrip("\n")
        return self._make_outcome(number, single.source, single.before, after or {}, tally, (line,))

    # --- sources of many items ---

    def _decrypt_many(self, number: int, source: Source) -> None:
        # Not at the top: single mails need nothing of mailboxes and volumes.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import mailboxes, source_job

        self._progress.begin(source.src)
        check_mode = self._task.check_mode
        path = earlier_outcomes.name_items_file(self._state_dir, source)
        try:
            with streamed_output.written_or_not(path, check_mode) as items:
                tally = Tally(source.src, items.write)
                keep = functools.partial(self._keep, number, source, tally, items)
                job = source_job.Job(source, self._keys, check_mode, self._state_dir, tally, keep)
                try:
                    mailboxes.recover(job, self._progress)
                finally:
                    self._changed |= {number} if job.changed else set()
                    self._files[number] = job.files
        except KeyopsError as error:
            self._fail(number, source, error)

    def _keep(
        self,
        number: int,
        source: Source,
        tally: Tally,
        items: streamed_output.Nowhere,
        before: FileState,
        after: FileState,
    ) -> None:
        self._done[number] = self._make_outcome(number, source, before, after, tally)
        if self._task.check_mode:
            self._lines[number] = items
            return
        items.finish()
        items.name(replacing=True)
        earlier_outcomes.write(self._state_dir, [self._done[number]])

    def _fail(self, number: int, source: Source, error: KeyopsError) -> None:
        self._lines.pop(number, None)
        tally = Tally(source.src)
        tally.add(describe_failure(error))
        line = line_of(source.src, describe_failure(error)).decode().rstrip("\n")
        self._done[number] = self._make_outcome(number, source, {}, {}, tally, (line,))

    def _make_outcome(
        self,
        number: int,
        source: Source,
        before: FileState,
        after: FileState,
        tally: Tally,
        lines: tuple[str, ...] = (),
    ) -> Done:
        self._obstacles.pop(number, None)
        if tally.obstacles:
            self._obstacles[number] = tally
        facts = tally.facts()
        if self._unwraps:
            facts["unwrapped"] = True
        return Done(source, before, after, () if tally.obstacles else self._key_ids, facts, lines)

    # --- the report ---

    def _write_report(self) -> bool:
        """Whether the report was written, or would be."""
        if not self._report.is_wanted:
            return False
        sources = [self._done[number] for number in range(len(self._sources))]
        lines = (line for done in sources for line in earlier_outcomes.read_lines(self._state_dir, done))
        return self._report.update(list(map(self._lines_of, range(len(sources)))), lines, self._task.check_mode)

    def _write_overview(self, rows: list[Row]) -> bool:
        if not self._overview.is_wanted:
            return False
        # Not at the top: few want it.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data import overview

        text = overview.write_overview(rows, self._task.params["report"], self.case)
        return self._overview.update_text(text, self._task.check_mode)

    def _lines_of(self, number: int) -> streamed_output.Nowhere:
        if number not in self._lines:
            lines = self._lines[number] = streamed_output.Nowhere()
            for line in earlier_outcomes.read_lines(self._state_dir, self._done[number]):
                lines.write(line)
        return self._lines[number]
