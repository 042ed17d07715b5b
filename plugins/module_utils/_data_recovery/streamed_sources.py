# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt a source that is streamed rather than held in memory.

Mailboxes and other large files are handled here; directories and volumes are passed to directories_and_volumes.py.
"""

from __future__ import annotations

from .decryption import earlier_outcomes, streamed_files, streamed_output
from .decryption.progress import Progress
from .decryption.streamed_files import FileJob
from .source_job import SourceJob


def recover(job: SourceJob, progress: Progress) -> None:
    """Decrypt a mailbox, a large file, a directory or an NTFS volume to the job's output path, as a stream.

    Raises:
        KeyopsError: The input cannot be read in its format, or a problem on this host prevents the work.
    """
    source = job.source
    if source.kind in ("maildir", "folder", "ntfs"):
        # Imported lazily, because most mailboxes are files.
        from . import directories_and_volumes

        directories_and_volumes.recover(job, progress)
        return

    source_state = streamed_output.read_state_at(source.src)
    size = source_state["size"] if source_state else 0

    def is_own_output(state: streamed_output.FileState) -> bool:
        """Return whether an earlier run decrypted this input to a file with this size, modification time and inode."""
        return earlier_outcomes.is_own_output(job.state_dir, source, state)

    earlier = earlier_outcomes.read_facts(job.state_dir, source)
    file_job = FileJob(
        source.src, source.dest, source.kind, job.keys, job.check_mode, job.record_outcome, is_own_output, earlier
    )
    job.changed = streamed_files.recover(file_job, job.tally, progress.build_callback(size, job.tally))
