# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hand over the files and the page of a delivery exactly once, although each may be taken at any time.

1. The record gets their paths.
2. All are copied to hidden names in the directories of those paths, which may be on another file system.
3. The record says that they are released. From then on nothing is copied.
4. The page and then the files are renamed. A hidden name that is gone thus shows that its file was handed over.
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import replace

from ..._base.errors import FileError, StateError
from ..._base.fs import file_locks, safe_directories, safe_files
from ..._base.fs.safe_files import NewFile
from ..._protocol._people_keys import FILES, PAGES, Release
from ..certification import held_requests
from . import delivery_receipts
from .layout import Layout, check_delivered_path, choose_mode, exists_in, list_names
from .work_directories import RESEND, Record, WorkDirectory, add_number


def release(layout: Layout, request: Release) -> bool:
    """Begin or continue a release, and return whether anything has changed."""
    work = WorkDirectory(layout.locate_work(request["token"]))
    record = work.read_record()
    if record is None:
        raise StateError(f"{work.path}: no file has been written there; {RESEND}")
    if not record.is_released:
        record = _stage(layout, work, record, request)
    elif (record.files, record.page) != (request["files"], request["page"]):
        raise StateError(
            f"{work.path}: it has already been released as {' and '.join(record.files)}; take it there, or {RESEND}"
        )

    changed = work.remove_package()
    for path, staged in _locate_staged(record, work.token).items():
        changed |= _give_name(path, staged)
    return changed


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


def _stage(layout: Layout, work: WorkDirectory, record: Record, request: Release) -> Record:
    """Copy the files and the page to their hidden names, and store and return the record that they are released."""
    file_paths = request["files"]
    page_path = request["page"]
    for subdirectory, path in [*((FILES, file_path) for file_path in file_paths), (PAGES, page_path)]:
        if path != layout.locate(subdirectory, os.path.basename(path)):
            raise StateError(
                f"{path} is not in {layout.directory}/{subdirectory}; run once more with the former "
                f"keyops_people_dir, or {RESEND}"
            )
        if layout.is_waiting(path):
            raise _explain_occupied(path)
    package = work.read_package(record)
    if package is None or len(set(file_paths)) != len(record.digests):
        raise StateError(f"{work.path}: its file or page was changed or removed; {RESEND}")

    if (record.files, record.page) != (file_paths, page_path):
        _remove_staged(layout, record, work.token)
        record = replace(record, files=file_paths, page=page_path)
        work.write_record(record)
    delivery_receipts.write(layout, work.path, file_paths[0])
    copies = []
    for staged, content in zip(_locate_staged(record, work.token).values(), package):
        copies.append(NewFile(staged, content, choose_mode(os.path.dirname(staged))))
    safe_files.replace_all(copies)
    record = replace(record, is_released=True)
    work.write_record(record)
    return record


def _give_name(path: str, staged: str) -> bool:
    """Rename a staged file to its path, and return False if that was done before.

    A link would refuse an existing name by itself, but a kill before the hidden name is removed would repeat it.
    """
    parent, name = os.path.split(path)
    staged_name = os.path.basename(staged)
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
    for path, staged in _locate_staged(record, token).items():
        if layout.is_waiting(staged):
            safe_files.remove(staged)
        safe_files.remove_abandoned_files(os.path.dirname(path))


def _locate_staged(record: Record, token: str) -> dict[str, str]:
    """Return the hidden path for each path of a record, the page's first."""
    stems = {record.page: token} if record.page else {}
    for index, path in enumerate(record.files):
        stems[path] = add_number(token, index)
    return {path: os.path.join(os.path.dirname(path), f".{stem}.staged") for path, stem in stems.items()}


def _explain_occupied(path: str) -> FileError:
    return FileError(f"{path}: another file has this name, and is not overwritten; move it away, and run again")
