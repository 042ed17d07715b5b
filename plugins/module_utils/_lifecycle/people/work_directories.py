# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The working directory of a delivery: its key files, and in ``package/`` its files, its page and their record.

The record is written after the files and the page, and has their digests, so a half-written package counts as none.
They are in a subdirectory because a PKCS#12 file in a key's directory would be usage evidence that cannot be read.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Sequence
from dataclasses import asdict, dataclass

from ..._base.errors import FileError, FormatError, KeyUnreadable, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_directories, safe_files
from ..._base.fs.safe_files import NewFile
from ..._pki.keys import pem
from ..._protocol._people_keys import Work
from ..key_access.key_files import read_facts
from .layout import list_names

_FORMAT = "keyops-people-package/2"
_FIELDS = {"request": str, "digests": list, "page_digest": str, "files": list, "page": str, "is_released": bool}
_FORMAT_V1 = "keyops-people-package/1"
_FIELDS_V1 = {"request": str, "digest": str, "page_digest": str, "file": str, "page": str, "is_released": bool}
RESEND = "order new keys for the person with keyops_people_resend"


@dataclass(frozen=True)
class Record:
    """What is known about a written package.

    Attributes:
        request: A digest of the keys, recipient, profile and page for which it was written.
        digests: The SHA-256 digest of each PKCS#12 file; likewise ``page_digest``.
        files: The paths to which the files are released, once those are chosen; likewise ``page``.
        is_released: Whether all are staged in the directories of those paths, or have been given their names.
    """

    request: str
    digests: list[str]
    page_digest: str
    files: list[str]
    page: str
    is_released: bool = False

    @property
    def digest(self) -> str:
        """The first file's digest. It identifies the package, whose files are only ever written together."""
        return self.digests[0]


class WorkDirectory:
    """The working directory at a path, which need not exist."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.token = os.path.basename(path)
        self._package = os.path.join(path, "package")
        self._record = os.path.join(self._package, "record.json")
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
            return _parse_record(existing.content)
        except FormatError as error:
            raise StateError(f"{self._record}: it is damaged ({error}); {RESEND}") from error

    def write_record(self, record: Record) -> None:
        """Store the record of the package."""
        safe_files.replace(NewFile(self._record, canonical.dumps({"format": _FORMAT, **asdict(record)})))

    def write_package(self, files: Sequence[bytes], page: bytes) -> list[bytes]:
        """Store files and their page, and return the files as they are read back. They count once they are recorded."""
        safe_files.create_private_directory(self._package)
        self.remove_package()  # an earlier one may have had more files
        paths = self._locate_files(len(files))
        safe_files.replace_all([*map(NewFile, paths, files), NewFile(self._page, page)])
        return [safe_files.read_file(path) for path in paths]

    def read_package(self, record: Record) -> list[bytes] | None:
        """Return the page and then the files, or None unless all are as recorded."""
        paths = [self._page, *self._locate_files(len(record.digests))]
        contents = []
        for path, digest in zip(paths, [record.page_digest, *record.digests]):
            existing = safe_files.read_existing(path)
            if existing is None or canonical.hash_bytes(existing.content) != digest:
                return None
            contents.append(existing.content)
        return contents

    def remove_package(self) -> bool:
        """Remove the files and the page but not their record, and return whether there was any."""
        names = [name for name in list_names(self._package) if name == "page" or name.endswith(".p12")]
        for name in names:
            safe_files.remove(os.path.join(self._package, name))
        return bool(names)

    def _locate_files(self, count: int) -> list[str]:
        return [os.path.join(self._package, f"{add_number('file', index)}.p12") for index in range(count)]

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


def add_number(stem: str, index: int) -> str:
    """Return the stem of the name of a package's file. The first has no number."""
    return f"{stem}-{index + 1}" if index else stem


def _parse_record(content: bytes) -> Record:
    """Return a record of either version, or raise FormatError."""
    loaded = canonical.loads(content)
    if isinstance(loaded, dict) and loaded.get("format") == _FORMAT_V1:
        members = canonical.load_object(content, _FORMAT_V1, _FIELDS_V1)
        file = members.pop("file")
        members["files"] = [file] if file else []
        members["digests"] = [members.pop("digest")]
    else:
        members = canonical.load_object(content, _FORMAT, _FIELDS)
    if not members["digests"] or not all(isinstance(item, str) for item in members["digests"] + members["files"]):
        raise FormatError("its list of files is malformed")
    del members["format"]
    return Record(**members)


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
