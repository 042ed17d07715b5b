# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which outputs of single-file sources need to be written, and write them in batches.

A file is never replaced unless an earlier run wrote it from the same source.
"""

from __future__ import annotations

import os

from .._base.errors import FileError, KeyopsError
from .._base.fs import safe_files
from .decryption import earlier_outcomes, plaintext_guard, streamed_output
from .decryption.item_outcomes import Source
from .decryption.mail import single_messages


def needs_writing(state_dir: str, single: single_messages.SingleFileResult) -> bool:
    """Return whether a decrypted file must be written: its output is absent, or is an earlier run's outdated output.

    Raises:
        FileError: Another file is at the output path, or replacing the output could lose plaintext.
    """
    source = single.source
    state = streamed_output.read_state_at(source.dest)
    if state is None:
        return True

    try:
        streamed_output.require_content(source.dest, single.content or b"")
    except FileError:
        if not earlier_outcomes.is_own_output(state_dir, source, state):
            raise
        plaintext_guard.require_no_loss(source.dest, earlier_outcomes.read_facts(state_dir, source), single.item)
        return True
    return False


def write_outputs(state_dir: str, singles: dict[int, single_messages.SingleFileResult]) -> dict[int, KeyopsError]:
    """Write decrypted files in one batch, and return the error for each file that could not be written.

    Both dictionaries are keyed by the index in the option ``sources``. Only outputs of earlier runs are replaced.
    """
    if not singles:
        return {}
    files = {}
    for number, single in singles.items():
        files[number] = safe_files.NewFile(single.source.dest, single.content or b"")

    try:
        parents = {os.path.dirname(file.path) for file in files.values()}
        for parent in sorted(parents):
            safe_files.create_private_directory(parent)
        replaceable = {number for number, single in singles.items() if _has_own_output(state_dir, single.source)}
        safe_files.replace_all([files[number] for number in replaceable])
        new_files = {number: file for number, file in files.items() if number not in replaceable}
        created = safe_files.write_new(list(new_files.values()))
    except FileError as error:
        return dict.fromkeys(files, error)

    errors: dict[int, KeyopsError] = {}
    for number, was_created in zip(new_files, created):
        if not was_created:
            errors[number] = FileError(f"{files[number].path}: another process wrote it; run again")
    return errors


def _has_own_output(state_dir: str, source: Source) -> bool:
    """Return whether the file at an input's output path is one that an earlier run decrypted from that input.

    This is checked just before writing, because another process may have just put a file there.
    """
    state = streamed_output.read_state_at(source.dest)
    return state is not None and earlier_outcomes.is_own_output(state_dir, source, state)
