# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The sources of data_recovery as they are found: readable, of which kind, and whether they are as they were."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import file_kinds, streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.earlier_outcomes import Done
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import volume_image
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import single_messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories


def recognise_kind(source: Source) -> Source:
    """The source with its kind, which its content says where it is ``auto``.

    Raises:
        FileMissing, FileError: it cannot be read.
        DataDamaged: its content is of no kind that is known.
    """
    if source.kind == "auto":
        return replace(source, kind=_recognise(source.src))
    if source.kind == "ntfs":
        volume_image.state_of(source.src)
    elif source.kind == "maildir" or (source.kind == "folder" and not os.path.isfile(source.src)):
        with safe_directories.opened(source.src):
            pass
    else:
        with streamed_output.opened(source.src):
            pass
    return source


def _recognise(path: str) -> str:
    if volume_image.is_image(path):
        return "ntfs"
    if os.path.isdir(path):
        # Not at the top: most sources are files.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import maildir_contents

        return "maildir" if maildir_contents.is_maildir(path) else "folder"
    with streamed_output.opened(path) as file:
        begin = os.pread(file, file_kinds.LOOKED_AT, 0)
    kind = file_kinds.recognise(begin)
    if kind in file_kinds.CONTAINERS:
        return "folder"
    if not begin:
        raise DataDamaged(f"{path}: it is empty; copy it again, or leave it out")
    if not kind:
        raise DataDamaged(f"{path}: it is not recognised as a message, mailbox or CMS file; give its format with kind")
    return kind


def is_large(source: Source) -> bool:
    """Whether a source that is one file is too large to be in memory."""
    state = streamed_output.read_state_at(source.src)
    return state is not None and state["size"] > single_messages.LARGEST


def is_as_left(known: Done) -> bool:
    """Whether source and output are as they were when the work was done; a run that failed left no output."""
    if known.source.kind == "ntfs":  # which notes for itself what it made
        return False
    if known.source.kind in ("maildir", "folder"):
        # Not at the top: see above.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data import folder_contents
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import maildir_contents

        is_maildir = known.source.kind == "maildir"
        contents: Any = maildir_contents if is_maildir else folder_contents
        return (
            (os.path.isdir if is_maildir else os.path.exists)(known.source.src)
            and os.path.isdir(known.source.dest)
            and contents.take_fingerprint(known.source.dest) == known.after
            and contents.take_fingerprint(known.source.src) == known.before
        )
    return (
        streamed_output.read_state_at(known.source.src) == known.before
        and (streamed_output.read_state_at(known.source.dest) or {}) == known.after
    )
