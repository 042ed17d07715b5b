# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The interface between ``safe_files`` and an operating system (docs/adr/0043-the-agent-brings-its-file-system.md)."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Protocol, TypedDict

from .. import portability
from ..errors import KeyopsError
from .draft_files import NewFile

#: Private keys and our own formats are far smaller.
DEFAULT_LIMIT = 1024 * 1024


@dataclass(frozen=True)
class ExistingFile:
    """A snapshot of a regular file: content, permission bits, uid, gid and number of hard links."""

    path: str
    content: bytes = field(repr=False)
    mode: int
    uid: int
    gid: int
    links: int

    @property
    def owner(self) -> str:
        """The name of the file's owner, or the uid if it has no name."""
        return portability.get_user_name(self.uid)

    @property
    def group(self) -> str:
        """The name of the file's group, or the gid if it has no name."""
        return portability.get_group_name(self.gid)


class Protection(TypedDict):
    """The keyword arguments that set a file's mode, owner and group."""

    mode: int
    owner: str | None
    group: str | None


class FileSystem(Protocol):
    """The file operations that a recovery agent needs. A module implements them; ``safe_files`` has the details."""

    def read_existing(self, path: str, limit: int, follow_links: bool) -> ExistingFile | None:
        """Return a file's content, mode and owner, or None if the file or its directory does not exist."""

    def read_key_file(self, path: str, limit: int) -> ExistingFile | None:
        """Return a private key file's content, mode and owner, or None if it does not exist."""

    def write_new(self, files: Sequence[NewFile]) -> list[bool]:
        """Create the files without overwriting any, and return for each whether it was created."""

    def replace_all(self, files: Sequence[NewFile], observed: Sequence[ExistingFile | None]) -> None:
        """Write each file atomically, replacing any existing one."""

    def remove(self, path: str, observed: ExistingFile | None) -> None:
        """Remove a file durably, if it exists."""

    def create_private_directory(self, path: str) -> None:
        """Create a directory and its missing parents, for this user only."""

    def remove_abandoned_files(self, path: str) -> None:
        """Remove the temporary files that killed runs left in a directory."""

    def check_target(self, path: str, owner: str | None, group: str | None, created: Collection[str]) -> None:
        """Raise FileError unless a file can be written at the path."""

    def choose_replacement_protection(
        self, existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
    ) -> Protection:
        """Return the mode, owner and group for a file's replacement."""

    def create_missing_parents(self, file: str) -> None:
        """Create the missing directories of a new key's file."""

    def is_open_to_others(self, path: str) -> bool:
        """Return whether a secret file's permissions are too wide. On POSIX systems, its group may read it."""

    def hold_locks(
        self, state_dir: str, subjects: Iterable[str], timeout: float, build_error: Callable[[str, str], KeyopsError]
    ) -> contextlib.AbstractContextManager[None]:
        """Hold an exclusive lock for each subject, as ``file_locks.hold`` describes."""
