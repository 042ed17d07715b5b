# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hand over the file and the page of a delivery exactly once, although either may be taken at any time.

1. The record gets the two paths.
2. Both are copied to hidden names in the directories of those paths, which may be on another file system.
3. The record says that they are released. From then on nothing is copied.
4. The page and then the file are renamed. A hidden name that is gone thus shows that its file was handed over.
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import held_requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_locks, safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._people import delivery_receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._people.layout import (
    Layout,
    check_delivered_path,
    choose_mode,
    exists_in,
    list_names,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._people.work_directories import (
    RESEND,
    Record,
    WorkDirectory,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol._people_keys import FILES, PAGES, Release


def release(layout: Layout, request: Release) -> bool:
    """Begin or continue a release, and return whether anything has changed."""
    work = WorkDirectory(layout.locate_work(request["token"]))
    record = work.read_record()
    if record is None:
        raise StateError(f"{work.path}: no file has been written there; {RESEND}")
    if not record.is_released:
        _stage(layout, work, record, request)
    elif (record.file, record.page) != (request["file"], request["page"]):
        raise StateError(
            f"{work.path}: its file has already been released as {record.file}; take it there, or {RESEND}"
        )

    was_removed = work.remove_package()
    page_was_named = _give_name(request["page"], work.token)
    file_was_named = _give_name(request["file"], work.token)
    return was_removed or page_was_named or file_was_named


def withdraw(layout: Layout, path: str) -> bool:
    """Delete a file or page, and return whether it was still there."""
    check_delivered_path(path)
    if not layout.is_waiting(path):
        return False
    safe_files.remove(path)
    return True


def clear(layout: Layout, token: str) -> bool:
    """Delete a working directory with whatever its release has not handed over, and return whether it existed."""
    work = WorkDirectory(layout.locate_work(token))
    if not os.path.lexists(work.path):
        return False
    work.require_no_keys()
    record = None
    with contextlib.suppress(StateError):  # a damaged record names no paths, and must not keep the directory
        record = work.read_record()
    if record:
        _remove_staged(layout, record, token)
    for name in list_names(work.path):
        if name.endswith(".csr"):
            certificate = os.path.join(work.path, f"{name.removesuffix('.csr')}.pem")
            held_requests.remove(layout.state_dir, certificate)
    work.remove()
    return True


def _stage(layout: Layout, work: WorkDirectory, record: Record, request: Release) -> None:
    """Copy the file and the page to their hidden names, and record that they are released."""
    file_path = request["file"]
    page_path = request["page"]
    for subdirectory, path in ((FILES, file_path), (PAGES, page_path)):
        if path != layout.locate(subdirectory, os.path.basename(path)):
            raise StateError(
                f"{path} is not in {layout.directory}/{subdirectory}; run once more with the former "
                f"keyops_people_dir, or {RESEND}"
            )
        if layout.is_waiting(path):
            raise _explain_occupied(path)
    package = work.read_package(record)
    if package is None:
        raise StateError(f"{work.path}: its file or page was changed or removed; {RESEND}")

    if (record.file, record.page) != (file_path, page_path):
        _remove_staged(layout, record, work.token)
        record = replace(record, file=file_path, page=page_path)
        work.write_record(record)
    delivery_receipts.write(layout, work.path, file_path)
    copies = []
    for path, content in zip((file_path, page_path), package):
        copies.append(NewFile(_locate_staged(path, work.token), content, choose_mode(os.path.dirname(path))))
    safe_files.replace_all(copies)
    work.write_record(replace(record, is_released=True))


def _give_name(path: str, token: str) -> bool:
    """Rename a staged file to its path, and return False if that was done before.

    A link would refuse an existing name by itself, but a kill before the hidden name is removed would repeat it.
    """
    parent, name = os.path.split(path)
    staged_name = os.path.basename(_locate_staged(path, token))
    with safe_directories.open_directory(parent, for_writing=True) as directory:
        file_locks.lock_directories([directory])
        if not exists_in(directory, staged_name, path):
            return False
        if exists_in(directory, name, path):
            raise _explain_occupied(path)
        try:
            os.rename(staged_name, name, src_dir_fd=directory, dst_dir_fd=directory)
            os.fsync(directory)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error
    return True


def _remove_staged(layout: Layout, record: Record, token: str) -> None:
    """Delete the hidden copies that an interrupted release has left."""
    for path in filter(None, (record.file, record.page)):
        staged = _locate_staged(path, token)
        if layout.is_waiting(staged):
            safe_files.remove(staged)
        safe_files.remove_abandoned_files(os.path.dirname(path))


def _locate_staged(path: str, token: str) -> str:
    return os.path.join(os.path.dirname(path), f".{token}.staged")


def _explain_occupied(path: str) -> FileError:
    return FileError(f"{path}: another file has this name, and is not overwritten; move it away, and run again")
