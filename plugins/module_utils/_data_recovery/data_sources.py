# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect the sources of data_recovery: whether they are readable, their kind, and whether they have changed."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import replace

from .._base.errors import DataDamaged
from .._base.fs import safe_directories
from .decryption import file_kinds, streamed_output
from .decryption.earlier_outcomes import SourceOutcome
from .decryption.efs import volume_image
from .decryption.item_outcomes import Source
from .decryption.mail import single_messages


def resolve_kind(source: Source) -> Source:
    """Check that an input to decrypt is readable, and return it with its format (``kind``) detected if it is ``auto``.

    Raises:
        FileMissing, FileError: The input cannot be read.
        DataDamaged: The format of the content is not recognized.
    """
    if source.kind == "auto":
        return replace(source, kind=_detect_kind(source.src))

    if source.kind == "ntfs":
        volume_image.read_state(source.src)
    elif source.kind == "maildir" or (source.kind == "folder" and not os.path.isfile(source.src)):
        with safe_directories.open_directory(source.src):
            pass
    else:
        with streamed_output.open_regular_file(source.src):
            pass
    return source


def _detect_kind(path: str) -> str:
    """Detect the format of an input to decrypt, such as ``ntfs``, ``maildir`` or ``mbox``, from its content."""
    if volume_image.is_image(path):
        return "ntfs"
    if os.path.isdir(path):
        # Imported lazily, because most sources are files.
        from .decryption.mail import maildir_contents

        return "maildir" if maildir_contents.is_maildir(path) else "folder"

    with streamed_output.open_regular_file(path) as descriptor:
        first_bytes = os.pread(descriptor, file_kinds.DETECTION_SIZE, 0)
    kind = file_kinds.detect_kind(first_bytes)
    if kind in file_kinds.CONTAINERS:
        return "folder"
    if not first_bytes:
        raise DataDamaged(f"{path}: it is empty; copy it again, or leave it out")
    if not kind:
        raise DataDamaged(f"{path}: it is not recognised as a message, mailbox or CMS file; give its format with kind")
    return kind


def is_large(source: Source) -> bool:
    """Return whether an input file is too large to be decrypted in memory."""
    state = streamed_output.read_state_at(source.src)
    return state is not None and state["size"] > single_messages.MAX_SIZE


def is_unchanged(outcome: SourceOutcome) -> bool:
    """Return whether an input and its decrypted output are unchanged since the earlier run that stored ``outcome``.

    A run that failed has left no output, so the output must still be absent. An NTFS volume always counts as changed.
    """
    source = outcome.source
    if source.kind == "ntfs":  # a volume keeps its own record of each output file
        return False
    if source.kind in ("maildir", "folder"):
        return _is_directory_unchanged(outcome)

    if streamed_output.read_state_at(source.src) != outcome.source_state:
        return False
    output_state = streamed_output.read_state_at(source.dest) or {}
    return output_state == outcome.output_state


def _is_directory_unchanged(outcome: SourceOutcome) -> bool:
    """Return whether an input directory or Maildir and its decrypted copy are unchanged since an earlier run.

    Only file metadata is compared, with what that run stored in ``outcome``.
    """
    # Imported lazily, because most sources are files.
    from .decryption import directory_contents
    from .decryption.mail import maildir_contents

    source = outcome.source
    take_fingerprint: Callable[[str], streamed_output.FileState]
    if source.kind == "maildir":
        source_exists = os.path.isdir(source.src)
        take_fingerprint = maildir_contents.compute_fingerprint
    else:
        source_exists = os.path.exists(source.src)  # it may be an archive
        take_fingerprint = directory_contents.take_fingerprint

    if not source_exists or not os.path.isdir(source.dest):
        return False
    return (
        take_fingerprint(source.dest) == outcome.output_state and take_fingerprint(source.src) == outcome.source_state
    )
