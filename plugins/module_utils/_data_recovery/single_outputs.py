# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The outputs of sources that are one file each: which are to be written, and their writing, many at once.

A file that was not made here from this source is never replaced.
"""

from __future__ import annotations

import os

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import earlier_outcomes as finished
from ansible_collections.keyops.lifecycle.plugins.module_utils._data import kept_plaintext, streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import single_messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files


def is_fresh(state_dir: str, single: single_messages.Single) -> bool:
    """Whether the output is to be written: it does not exist, or is ours and of what the source was before.

    Raises:
        FileError: there is something else, or plaintext that would be lost.
    """
    state = streamed_output.read_state_at(single.source.dest)
    if state is None:
        return True
    try:
        streamed_output.require_same(single.source.dest, single.content or b"")
    except FileError:
        if not finished.is_ours(state_dir, single.source, state):
            raise
        kept_plaintext.require_no_loss(single.source.dest, finished.read_facts(state_dir, single.source), single.item)
        return True
    return False


def create(state_dir: str, fresh: dict[int, single_messages.Single]) -> dict[int, KeyopsError]:
    """Write the outputs, all at once; what could not be written, and why."""
    if not fresh:
        return {}
    files = {number: safe_files.NewFile(single.source.dest, single.content or b"") for number, single in fresh.items()}
    try:
        for parent in sorted({os.path.dirname(file.path) for file in files.values()}):
            safe_files.make_private_folder(parent)
        ours = {number for number, single in fresh.items() if _is_ours(state_dir, single.source)}
        safe_files.replace_all([files[number] for number in ours])
        new = {number: file for number, file in files.items() if number not in ours}
        created = safe_files.write_new(list(new.values()))
    except FileError as error:
        return dict.fromkeys(files, error)
    taken = [number for number, was in zip(new, created) if not was]
    return {number: FileError(f"{files[number].path}: another process wrote it; run again") for number in taken}


def _is_ours(state_dir: str, source: Source) -> bool:
    """Whether the output is an earlier run's; another process may have written it since ``is_fresh``."""
    state = streamed_output.read_state_at(source.dest)
    return state is not None and finished.is_ours(state_dir, source, state)
