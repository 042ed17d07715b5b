# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the sources of a data_recovery task in turn, and skip those that earlier runs have finished.

Outputs appear atomically. A source's outcome is recorded (``earlier_outcomes``) before its output is moved to the final
path, so a kill between the two steps only means that the work is repeated. A file is never replaced unless an earlier
run wrote it from the same source.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator, Mapping, Sequence

from .._base import messages, process_pool
from .._base.errors import FileError, HostError, KeyopsError
from .._base.host_task import FlowResult, HostTask
from .._base.messages import Message
from .._protocol.data_recovery import Options, Row
from . import data_sources, single_outputs
from .data_paths import TaskPaths
from .data_report import Report
from .decryption import earlier_outcomes, optional_programs, streamed_output
from .decryption.cms import opaque_content
from .decryption.cms.decryptor import Decryptor
from .decryption.earlier_outcomes import SourceOutcome
from .decryption.item_outcomes import ItemOutcome, Source, SourceOutputs, Tally, describe_failure, format_report_line
from .decryption.mail import single_messages
from .decryption.progress import Progress
from .decryption.streamed_output import FileState

#: The kinds of source that consist of one item.
_SINGLE_ITEM_KINDS = ("message", "cms")
#: The number of single-item sources that a worker process decrypts in one task.
_BATCH_SIZE = 16
#: The outputs of single-item sources are buffered, and are written together once they exceed this many bytes.
_MAX_BUFFERED_BYTES = 64 << 20


class DecryptionRun:
    """The decryption of all sources of a task. A source is identified by its index in the option ``sources``."""

    def __init__(self, task: HostTask[Options], task_paths: TaskPaths) -> None:
        """Prepare to decrypt the task's inputs: check the report paths, and load earlier runs' still valid results.

        Raises:
            FileError: A report's path holds a file that is not the report of an earlier run.
        """
        self._task = task
        self._state_dir = task_paths.state_dir
        self._sources = task_paths.sources
        self._report = Report(task_paths.state_dir, task_paths.report)
        self._overview = Report(task_paths.state_dir, task_paths.overview, "overview")
        self._report.require_replaceable()
        self._overview.require_replaceable()

        #: The facts about the recovery request that head the overview, by label.
        self.request_facts: Mapping[str, str] = {}
        self._unwrap_signatures = bool(task.params.get("unwrap_signatures"))
        self._keys: Sequence[Decryptor] = ()
        self._key_ids: tuple[str, ...] = ()
        progress_directory = None if task.check_mode else earlier_outcomes.get_directory(self._state_dir)
        self._progress = Progress(progress_directory, len(task_paths.sources))

        self._outcomes: dict[int, SourceOutcome] = {}
        self._changed: set[int] = set()
        #: The size and digest of each source's report lines. In check mode, the lines are not stored anywhere.
        self._hashed_lines: dict[int, streamed_output.HashingOutput] = {}
        #: Each unfinished source with its detected kind, or the error that prevented the detection.
        self._detected: dict[int, Source | KeyopsError] = {}
        #: The tallies of the sources in which items failed because of a problem on this host.
        self._host_failures: dict[int, Tally] = {}
        #: The output paths of directories and volumes.
        self._output_paths: dict[int, set[str]] = {}

        for number, source in enumerate(task_paths.sources):
            outcome = earlier_outcomes.read(self._state_dir, source)
            if outcome is not None and self._is_still_valid(outcome):
                self._outcomes[number] = outcome

    def _is_still_valid(self, outcome: SourceOutcome) -> bool:
        """Return whether an earlier run's result of decrypting one input can be reused.

        The input, the output and the option ``unwrap_signatures`` (extract the content of signed data) must be
        unchanged, and the input's lines for the JSON report must still be stored.
        """
        return (
            outcome.facts.get("unwrapped", False) == self._unwrap_signatures
            and data_sources.is_unchanged(outcome)
            and earlier_outcomes.has_lines(self._state_dir, outcome)
        )

    def is_done(self) -> bool:
        """Return whether earlier runs have decrypted all sources without a failure."""
        if len(self._outcomes) != len(self._sources):
            return False
        return not any(outcome.facts["failed"] for outcome in self._outcomes.values())

    def inspect_sources(self) -> None:
        """Check that each input still to be decrypted is readable, and detect its format. Call it before loading keys.

        Raises:
            FileMissing, FileError: An input cannot be read. The message names the first one and counts the others.
        """
        read_errors: list[FileError] = []
        for number, source in enumerate(self._sources):
            if number in self._outcomes and not self._outcomes[number].facts["failed"]:
                continue
            try:
                self._detected[number] = data_sources.resolve_kind(source)
            except FileError as error:
                read_errors.append(error)
            except KeyopsError as error:
                self._detected[number] = error

        if read_errors:
            first_error = read_errors[0]
            more = f" (and {len(read_errors) - 1} more sources)" if len(read_errors) > 1 else ""
            raise type(first_error)(f"sources: {first_error}{more}; nothing was decrypted")

    def decrypt(self, keys: Sequence[Decryptor]) -> None:
        """Decrypt the inputs that earlier runs have not finished, with these keys. Call ``inspect_sources`` first."""
        self._keys = keys
        self._key_ids = tuple(sorted(key.key_id for key in keys))

        unfinished: dict[int, Source] = {}
        detection_errors: dict[int, KeyopsError] = {}
        for number, detected in self._detected.items():
            if not isinstance(detected, KeyopsError):
                if not self._has_tried_all_keys(number):
                    unfinished[number] = detected
            elif data_sources.is_large(self._sources[number]):
                self._record_failure(number, self._sources[number], detected)
            else:
                detection_errors[number] = detected

        with self._progress, opaque_content.set_signature_removal(self._unwrap_signatures):
            singles = {number: self._sources[number] for number in detection_errors}
            for number, source in unfinished.items():
                if source.kind in _SINGLE_ITEM_KINDS and not data_sources.is_large(source):
                    singles[number] = source
                else:
                    self._decrypt_streamed(number, source)
            self._decrypt_singles(singles, detection_errors)

    def require_no_host_failure(self) -> None:
        """Raise HostError if a mail or file was not decrypted because of a local problem, and not because of its data.

        A local problem is one with this host, a file or a token, such as a full disk.
        """
        tallies = list(self._host_failures.values())
        count = sum(tally.host_failure_count for tally in tallies)
        if not count:
            return
        plural = "s" if count > 1 else ""
        raise HostError(
            f"{count} item{plural} failed because of a problem on this host, so nothing was sealed; "
            f"the first: {tallies[0].first_host_failure}. Fix the problem, or leave that source out, and run again: "
            "the output so far is kept, and a recovery request stays open"
        )

    def finish(self) -> FlowResult[None, Row]:
        """Write the requested JSON and text reports, and return the module's result with one entry per input."""
        rows = [self._build_row(number) for number in range(len(self._sources))]
        for row in rows:
            if row["failed"]:
                cause = f"{row['src']}: {row['failed']} of {row['items']} were not decrypted; see failures"
                messages.report(Message("items-not-decrypted", cause, place=row["src"]))

        report_changed = self._write_report()
        overview_changed = self._write_overview(rows)
        changed = report_changed or overview_changed or bool(self._changed)
        return FlowResult(changed, rows)

    def list_outputs(self) -> list[SourceOutputs]:
        """Return the decrypted files written for each input, so that the caller can detect files of other origin."""
        outputs = []
        for number in range(len(self._sources)):
            outcome = self._outcomes[number]
            outputs.append(
                SourceOutputs(outcome.source, outcome.output_state, frozenset(self._list_output_paths(number)))
            )
        return outputs

    def _list_output_paths(self, number: int) -> set[str]:
        """Return the paths of the files written for ``sources[number]``; empty unless it is a directory or volume."""
        source = self._outcomes[number].source
        if number in self._output_paths or source.kind not in ("folder", "maildir"):
            return self._output_paths.get(number, set())

        # An earlier run decrypted the source, and was killed before it sealed the directory.
        # Imported lazily, because few sources are directories.
        from .decryption import directory_tree

        return directory_tree.list_outputs(source.dest, earlier_outcomes.get_journal_path(self._state_dir, source))

    def _has_tried_all_keys(self, number: int) -> bool:
        """Return whether decrypting the input ``sources[number]`` again would be pointless.

        That is so if an earlier run succeeded. It is also so if that run failed with all of the present keys, and no
        external program that it lacked has been installed since.
        """
        outcome = self._outcomes.get(number)
        if outcome is None:
            return False
        if not outcome.facts["failed"]:
            return True

        previously_missing = set(outcome.facts.get("missing_programs", ()))
        newly_installed = previously_missing - set(optional_programs.list_missing())
        if newly_installed:
            return False
        return set(self._key_ids) <= set(outcome.tried_key_ids)

    def _build_row(self, number: int) -> Row:
        """Return the entry of the module's ``results`` for ``sources[number]``: paths, format, counts and failures."""
        outcome = self._outcomes[number]
        source = outcome.source
        changed = number in self._changed
        return {"src": source.src, "dest": source.dest, "kind": source.kind, "changed": changed, **outcome.facts}

    # --- Single-item sources, which are decrypted in memory ---

    def _decrypt_singles(self, sources: dict[int, Source], detection_errors: dict[int, KeyopsError]) -> None:
        """Decrypt inputs that are one message or CMS file each, in parallel, and write their outputs in batches.

        Both dictionaries are keyed by the index in the option ``sources``. An input in ``detection_errors``, whose
        format was not recognized, is copied unchanged and reported as failed.
        """
        numbers = sorted(sources)
        batches = [numbers[start : start + _BATCH_SIZE] for start in range(0, len(numbers), _BATCH_SIZE)]

        def decrypt_batch(batch: list[int]) -> list[single_messages.SingleFileResult]:
            """Decrypt in memory the input files with these indexes in the option ``sources``."""
            singles = []
            for number in batch:
                singles.append(single_messages.recover(sources[number], self._keys, detection_errors.get(number)))
            return singles

        process_count = process_pool.count_processes_for(self._keys)
        buffered: dict[int, single_messages.SingleFileResult] = {}
        # The generator has no name, so that an exception releases it, and thereby stops its workers, at once.
        for batch, singles in zip(batches, process_pool.map_in_order(decrypt_batch, batches, process_count)):
            buffered.update(zip(batch, singles))
            buffered_size = sum(len(single.content or b"") for single in buffered.values())
            if buffered_size > _MAX_BUFFERED_BYTES:
                self._write_singles(buffered)
                buffered = {}
            self._progress.add_finished_sources(len(batch))
        self._write_singles(buffered)

    def _write_singles(self, singles: dict[int, single_messages.SingleFileResult]) -> None:
        """Write the decrypted messages or CMS files whose outputs are missing or outdated, and record the results.

        ``singles`` is keyed by the index in the option ``sources``. In check mode, nothing is written.
        """
        items = {number: single.item for number, single in singles.items()}
        to_write: dict[int, single_messages.SingleFileResult] = {}
        for number, single in singles.items():
            try:
                if single.content is not None and single_outputs.needs_writing(self._state_dir, single):
                    to_write[number] = single
            except KeyopsError as error:
                items[number] = describe_failure(error)

        if not self._task.check_mode:
            write_errors = single_outputs.write_outputs(self._state_dir, to_write)
            for number, write_error in write_errors.items():
                items[number] = describe_failure(write_error)
                del to_write[number]
        self._changed.update(to_write)

        for number, single in singles.items():
            self._outcomes[number] = self._build_single_outcome(number, single, items[number])
        if not self._task.check_mode:
            # After a problem on this host, the earlier output still exists, so its record must stay, too.
            outcomes = [
                self._outcomes[number] for number in singles if number in to_write or number not in self._host_failures
            ]
            earlier_outcomes.write(self._state_dir, outcomes)

    def _build_single_outcome(
        self, number: int, single: single_messages.SingleFileResult, item: ItemOutcome
    ) -> SourceOutcome:
        """Build the result to store for ``sources[number]``, an input that is one message or CMS file.

        Args:
            single: The result of decrypting the file in memory.
            item: The status to report: ``single.item``, or the failure if the output could not be written.
        """
        tally = Tally(single.source.src)
        tally.add(item)

        output_state: FileState = {}
        if single.content is not None and item is single.item and not self._task.check_mode:
            output_state = streamed_output.read_state_at(single.source.dest) or {}
        line = format_report_line(single.source.src, item).decode().rstrip("\n")
        return self._build_outcome(number, single.source, single.source_state, output_state, tally, (line,))

    # --- Streamed sources ---

    def _decrypt_streamed(self, number: int, source: Source) -> None:
        """Decrypt ``sources[number]``: a mailbox, large file, directory or volume. An error is recorded, not raised."""
        # Imported lazily, because single messages need no code for mailboxes and volumes.
        from . import source_job, streamed_sources

        self._progress.begin_source(source.src)
        check_mode = self._task.check_mode
        items_path = earlier_outcomes.get_items_path(self._state_dir, source)
        try:
            with streamed_output.create_or_simulate_output(items_path, check_mode) as items_file:
                tally = Tally(source.src, items_file.write)
                record_outcome = functools.partial(self._record_outcome, number, source, tally, items_file)
                job = source_job.SourceJob(source, self._keys, check_mode, self._state_dir, tally, record_outcome)
                try:
                    streamed_sources.recover(job, self._progress)
                finally:
                    if job.changed:
                        self._changed.add(number)
                    self._output_paths[number] = job.output_paths
        except KeyopsError as error:
            self._record_failure(number, source, error)

    def _record_outcome(
        self,
        number: int,
        source: Source,
        tally: Tally,
        items_file: streamed_output.HashingOutput,
        source_state: FileState,
        output_state: FileState,
    ) -> None:
        """Store the result of decrypting ``sources[number]`` for later runs; in check mode, keep it only in memory.

        Args:
            tally: The counts of its decrypted and failed mails or files.
            items_file: Its report lines, one per mail or file, in a file that is not yet at its final path.
            source_state, output_state: The file metadata of input and output, by which a later run detects changes.
        """
        self._outcomes[number] = self._build_outcome(number, source, source_state, output_state, tally)
        if self._task.check_mode:
            self._hashed_lines[number] = items_file
            return
        items_file.finish()
        items_file.publish(replacing=True)
        earlier_outcomes.write(self._state_dir, [self._outcomes[number]])

    def _record_failure(self, number: int, source: Source, error: KeyopsError) -> None:
        """Record in memory that the whole input ``sources[number]`` could not be decrypted, because of this error."""
        self._hashed_lines.pop(number, None)
        item = describe_failure(error)
        tally = Tally(source.src)
        tally.add(item)
        line = format_report_line(source.src, item).decode().rstrip("\n")
        self._outcomes[number] = self._build_outcome(number, source, {}, {}, tally, (line,))

    def _build_outcome(
        self,
        number: int,
        source: Source,
        source_state: FileState,
        output_state: FileState,
        tally: Tally,
        lines: tuple[str, ...] = (),
    ) -> SourceOutcome:
        """Build the result of decrypting the input ``sources[number]``, to be stored for later runs.

        Failures with a local cause, such as a full disk, are also remembered, so that the task can fail later.

        Args:
            source_state, output_state: The file metadata of input and output, by which a later run detects changes.
            tally: The counts of its decrypted and failed mails or files.
            lines: Its lines for the JSON report, unless they are stored in a file of their own.
        """
        self._host_failures.pop(number, None)
        tried_key_ids = self._key_ids
        if tally.host_failure_count:
            self._host_failures[number] = tally
            tried_key_ids = ()  # the same keys may succeed after the problem is fixed

        facts = tally.summarize()
        if self._unwrap_signatures:
            facts["unwrapped"] = True
        return SourceOutcome(source, source_state, output_state, tried_key_ids, facts, lines)

    # --- Reports ---

    def _write_report(self) -> bool:
        """Write the JSON report if it is requested and outdated, and return whether it changed or would change."""
        if not self._report.is_requested:
            return False
        parts = [self._hash_report_lines(number) for number in range(len(self._sources))]
        return self._report.update(parts, self._read_report_lines(), self._task.check_mode)

    def _read_report_lines(self) -> Iterator[bytes]:
        """Yield the stored lines of the JSON report, one per mail or file, in the order of the option ``sources``."""
        for number in range(len(self._sources)):
            yield from earlier_outcomes.read_lines(self._state_dir, self._outcomes[number])

    def _write_overview(self, rows: list[Row]) -> bool:
        """Write the text report of the decryption results ``rows``, if the task requests it and it is outdated.

        Return whether the file changed, or would change in check mode.
        """
        if not self._overview.is_requested:
            return False

        # Imported lazily, because few tasks request an overview.
        from .decryption import overview

        text = overview.format_overview(rows, self._task.params["report"], self.request_facts)
        return self._overview.update_text(text, self._task.check_mode)

    def _hash_report_lines(self, number: int) -> streamed_output.HashingOutput:
        """Return the size and digest of the JSON report's lines for ``sources[number]``, computed on first use."""
        if number not in self._hashed_lines:
            hashed_lines = streamed_output.HashingOutput()
            self._hashed_lines[number] = hashed_lines
            for line in earlier_outcomes.read_lines(self._state_dir, self._outcomes[number]):
                hashed_lines.write(line)
        return self._hashed_lines[number]
