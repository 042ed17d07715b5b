# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The working directory of a delivery: its key files, and in ``package/`` its file, its page and a record of both.

The record is written after the file and the page, and has their digests, so a half-written package counts as none.
They are in a subdirectory because a PKCS#12 file in a key's directory would be usage evidence that cannot be read.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from dataclasses import asdict, dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    KeyUnreadable,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._people.layout import list_names
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol._people_keys import Work

_FORMAT = "keyops-people-package/1"
_FIELDS = {"request": str, "digest": str, "page_digest": str, "file": str, "page": str, "is_released": bool}
RESEND = "order new keys for the person with keyops_people_resend"


@dataclass(frozen=True)
class Record:
    """What is known about a written package.

    Attributes:
        request: A digest of the keys, recipient, profile and page for which it was written.
        digest: The SHA-256 digest of the PKCS#12 file; likewise ``page_digest``.
        file: The path to which the file is released, once that is chosen; likewise ``page``.
        is_released: Whether both are staged in the directories of those paths, or have been given their names.
    """

    request: str
    digest: str
    page_digest: str
    file: str = ""
    page: str = ""
    is_released: bool = False


class WorkDirectory:
    """The working directory at a path, which need not exist."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.token = os.path.basename(path)
        self._package = os.path.join(path, "package")
        self._record = os.path.join(self._package, "record.json")
        self._file = os.path.join(self._package, "file.p12")
        self._page = os.path.join(self._package, "page")

    def list_key_files(self) -> list[str]:
        """Return the paths of the key files."""
        return [os.path.join(self.path, name) for name in list_names(self.path) if name.endswith(".key")]

    def read_record(self) -> Record | None:
        """Return the record of the package, or None if none was written.

        Raises:
            StateError: The record is damaged, so the file may have been released.
        """
        existing = safe_files.read_existing(self._record)
        if existing is None:
            return None
        try:
            members = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        except FormatError as error:
            raise StateError(f"{self._record}: it is damaged ({error}); {RESEND}") from error
        del members["format"]
        return Record(**members)

    def write_record(self, record: Record) -> None:
        """Store the record of the package."""
        safe_files.replace(NewFile(self._record, canonical.dumps({"format": _FORMAT, **asdict(record)})))

    def write_package(self, file: bytes, page: bytes) -> bytes:
        """Store a file and its page, and return the file as it is read back. They count once they have a record."""
        safe_files.create_private_directory(self._package)
        safe_files.replace_all([NewFile(self._file, file), NewFile(self._page, page)])
        return safe_files.read_file(self._file)

    def read_package(self, record: Record) -> tuple[bytes, bytes] | None:
        """Return the file and the page, or None unless both are as recorded."""
        file = safe_files.read_existing(self._file)
        page = safe_files.read_existing(self._page)
        if file is None or canonical.hash_bytes(file.content) != record.digest:
            return None
        if page is None or canonical.hash_bytes(page.content) != record.page_digest:
            return None
        return file.content, page.content

    def remove_package(self) -> bool:
        """Remove the file and the page but not their record, and return whether there was either."""
        paths = [path for path in (self._file, self._page) if os.path.lexists(path)]
        for path in paths:
            safe_files.remove(path)
        return bool(paths)

    def describe(self) -> Work:
        """Return the state of the directory. A package whose record is unreadable counts as released."""
        keys = {path: _read_key_id(path) for path in self.list_key_files()}
        try:
            record = self.read_record()
        except (StateError, FileError):
            return Work(keys=keys, digest="", is_released=True)

        state = Work(keys=keys, digest="", is_released=record is not None and record.is_released)
        with contextlib.suppress(FileError):  # an unreadable package is not intact
            if record and (record.is_released or self.read_package(record)):
                state["digest"] = record.digest
        return state

    def require_no_keys(self) -> None:
        """Raise StateError if the directory has a key file, which only a removal with evidence may delete."""
        paths = [os.path.join(self.path, name) for name in list_names(self.path)]
        key_files = [path for path in paths if path.endswith(".key") or _has_pem_key(path)]
        if key_files:
            raise StateError(
                f"{self.path} is not deleted, because it still has the key {key_files[0]}; run the playbook people "
                "again, or move the key away if that playbook did not generate it"
            )

    def remove(self) -> None:
        """Delete the directory, unless it has a key file."""
        self.require_no_keys()
        try:
            shutil.rmtree(self.path)
        except OSError as error:
            raise safe_directories.explain_error(error, self.path) from error


def _has_pem_key(path: str) -> bool:
    """Return whether a file has a private key in PEM. A killed run's temporary file was never in use."""
    if safe_directories.is_temporary_name(os.path.basename(path)) or os.path.islink(path) or not os.path.isfile(path):
        return False
    return pem.has_private_key_label(safe_files.read_file(path))


def _read_key_id(path: str) -> str:
    """Return the ID of the key in a file; empty if it is unreadable."""
    try:
        facts = read_facts(path, None)
    except (KeyUnreadable, FileError):
        return ""
    return facts.key_id if facts else ""
