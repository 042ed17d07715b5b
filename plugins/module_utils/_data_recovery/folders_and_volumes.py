# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Folders, Maildirs and volumes whose items are decrypted: what is in them must not change meanwhile."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    earlier_outcomes,
    folder_contents,
    folder_outputs,
    folder_tree,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import efs_outputs, volume_image
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import maildir, maildir_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.progress import Progress
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.whole_files import require_unchanged
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.source_job import Job
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError


def recover(job: Job, progress: Progress) -> None:
    """Decrypt all items; raises as ``mailboxes.recover``."""
    work = {"maildir": _recover_maildir, "folder": _recover_folder, "ntfs": _recover_volume}
    work[job.source.kind](job, progress)


def _recover_folder(job: Job, progress: Progress) -> None:
    source = job.source
    before = folder_contents.take_fingerprint(source.src)
    _recover_files(job, list(folder_contents.list_files(source.src)), progress)
    require_unchanged(source.src, before, folder_contents.take_fingerprint(source.src))
    job.keep(before, {} if job.check_mode else folder_contents.take_fingerprint(source.dest))


def _recover_files(job: Job, files: list[folder_contents.File], progress: Progress) -> None:
    source = job.source
    notes = earlier_outcomes.name_made_file(job.state_dir, source)
    made = efs_outputs.Made(notes, {}, job.check_mode)
    try:
        work = folder_outputs.Job(source.src, source.dest, job.keys, job.check_mode, made)
        changed, job.files = folder_tree.recover(work, job.tally, progress.bytes_of(0, job.tally), files)
        job.changed |= changed
    finally:
        made.close()


def _recover_maildir(job: Job, progress: Progress) -> None:
    src = job.source.src
    dest = job.source.dest
    before = maildir_contents.take_fingerprint(src)
    job.changed = maildir.recover(src, dest, job.keys, job.check_mode, job.tally, progress.bytes_of(0, job.tally))
    if others := list(maildir_contents.list_others(src)):
        _recover_files(job, others, progress)
    if sum(job.tally.counts.values()) < before["size"]:  # a reader moved some while they were listed
        raise FileError(f"{src}: it changed while it was read; stop what uses it, or work on a copy, and run again")
    job.keep(before, {} if job.check_mode else maildir_contents.take_fingerprint(dest))


def _recover_volume(job: Job, progress: Progress) -> None:
    # Not at the top: folders need nothing of file systems.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import efs_volume

    report = progress.bytes_of(0, job.tally)
    before = volume_image.state_of(job.source.src)
    notes = earlier_outcomes.name_made_file(job.state_dir, job.source)
    for outcome in efs_volume.recover(job.source, job.keys, job.check_mode, notes, before):
        job.tally.add(outcome.item)
        job.files |= {outcome.path} if outcome.path else set()
        job.changed |= outcome.changed
        report(0)
    require_unchanged(job.source.src, before, volume_image.state_of(job.source.src))
    job.keep(before, {})
