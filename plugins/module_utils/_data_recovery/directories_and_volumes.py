# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the items of a directory, a Maildir or an NTFS volume. The source must not change in the meantime."""

from __future__ import annotations

from .._base.errors import FileError
from .decryption import directory_contents, directory_outputs, directory_tree, earlier_outcomes
from .decryption.efs import efs_outputs, volume_image
from .decryption.mail import maildir, maildir_contents
from .decryption.progress import Progress
from .decryption.streamed_files import require_unchanged
from .decryption.streamed_output import FileState
from .source_job import SourceJob


def recover(job: SourceJob, progress: Progress) -> None:
    """Decrypt the files and mails in a directory, a Maildir or an NTFS volume into the job's output directory.

    Raises:
        KeyopsError: The input cannot be read in its format, or a problem on this host prevents the work.
    """
    function_by_kind = {"maildir": _recover_maildir, "folder": _recover_directory, "ntfs": _recover_volume}
    function_by_kind[job.source.kind](job, progress)


def _recover_directory(job: SourceJob, progress: Progress) -> None:
    """Decrypt all files below the source directory, check that it has not changed, and record the outcome."""
    source = job.source
    source_state = directory_contents.take_fingerprint(source.src)
    _recover_files(job, list(directory_contents.list_files(source.src)), progress)
    require_unchanged(source.src, source_state, directory_contents.take_fingerprint(source.src))

    output_state: FileState = {}
    if not job.check_mode:
        output_state = directory_contents.take_fingerprint(source.dest)
    job.record_outcome(source_state, output_state)


def _recover_files(job: SourceJob, files: list[directory_contents.File], progress: Progress) -> None:
    """Decrypt these files of the source directory, and store the paths of their outputs in the job."""
    source = job.source
    journal_path = earlier_outcomes.get_journal_path(job.state_dir, source)
    journal = efs_outputs.OutputJournal(journal_path, {}, job.check_mode)
    try:
        directory_job = directory_outputs.DirectoryJob(source.src, source.dest, job.keys, job.check_mode, journal)
        report_progress = progress.build_callback(0, job.tally)
        changed, output_paths = directory_tree.recover(directory_job, job.tally, report_progress, files)
        job.output_paths = output_paths
        job.changed |= changed
    finally:
        journal.close()


def _recover_maildir(job: SourceJob, progress: Progress) -> None:
    """Decrypt the mails of a Maildir and any other files in it, and record the outcome."""
    src = job.source.src
    dest = job.source.dest
    source_state = maildir_contents.compute_fingerprint(src)
    report_progress = progress.build_callback(0, job.tally)
    job.changed = maildir.recover(src, dest, job.keys, job.check_mode, job.tally, report_progress)

    other_files = list(maildir_contents.list_unrelated_files(src))
    if other_files:
        _recover_files(job, other_files, progress)
    if sum(job.tally.counts.values()) < source_state["size"]:  # a mail client moved mails while they were listed
        raise FileError(f"{src}: it changed while it was read; stop what uses it, or work on a copy, and run again")

    output_state: FileState = {}
    if not job.check_mode:
        output_state = maildir_contents.compute_fingerprint(dest)
    job.record_outcome(source_state, output_state)


def _recover_volume(job: SourceJob, progress: Progress) -> None:
    """Decrypt the EFS files of an NTFS volume, check that the volume has not changed, and record the outcome."""
    # Imported lazily, because directories do not need the NTFS reader.
    from .decryption.efs import efs_volume

    report_progress = progress.build_callback(0, job.tally)
    source_state = volume_image.read_state(job.source.src)
    journal_path = earlier_outcomes.get_journal_path(job.state_dir, job.source)
    for outcome in efs_volume.recover(job.source, job.keys, job.check_mode, journal_path, source_state):
        job.tally.add(outcome.item)
        if outcome.path:
            job.output_paths.add(outcome.path)
        job.changed |= outcome.changed
        report_progress(0)

    require_unchanged(job.source.src, source_state, volume_image.read_state(job.source.src))
    job.record_outcome(source_state, {})
