# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find all private keys, certificates, CSRs and authorized_keys entries in some directories, for the fleet audit.

1. Walk the directories (_usage/folder_walk.py), and read the files that may contain any of these (file_contents.py).
2. Read the authorized_keys files of this host's accounts, wherever they are.
3. Try the passphrases on the encrypted keys, in the remaining time (opening.py).

Each certificate, even a malformed one, is parsed once, however many copies exist. Everything that is kept is public or
encrypted, and limited in number and size.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import time
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import authorized, file_contents, opening
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.authorized import Entry
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.bounds import (
    Exclusions,
    Problems,
    read_mounts,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.found_keys import Contents, FoundKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, reading, ssh
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.folder_walk import (
    Bounds,
    File,
    FolderEnd,
    Missed,
    Walk,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

#: Limits on what is kept in memory. They are far above what any normal host has.
_MOST_CERTIFICATES = 100_000
_MOST_BYTES = 64 * 1024 * 1024
_MOST_PER_KEY = 1000
_MOST_PATHS = 8
_AUTHORIZED_KEYS = "authorized_keys"


@dataclass(frozen=True)
class Place:
    """The path and metadata of a file in which something was found; ``links`` is its number of hard links."""

    path: str
    mode: int
    uid: int
    gid: int
    modified: float
    links: int


@dataclass(frozen=True)
class PlacedKey:
    """A private key and its file; ``part`` is its position, from 1, in a file with several keys, and otherwise None."""

    place: Place
    part: int | None
    key: FoundKey


@dataclass(frozen=True)
class PlacedCertificate:
    """A certificate or CSR, the first few files that contain it, and the number of further such files."""

    facts: CertificateFacts
    paths: list[str]
    more_paths: int


@dataclass(frozen=True)
class PlacedEntry:
    """An authorized_keys entry and its file."""

    place: Place
    entry: Entry


@dataclass(frozen=True)
class Wanted:
    """The scope and limits of a search.

    Attributes:
        paths: The directories to search.
        bounds: The limits of the directory walk.
        most: The maximum number of keys, and separately of authorized_keys entries, that are kept.
        passphrases: The passphrases to try on encrypted keys.
        ssh: The paths of this host's SSH files.
        recursive: Whether to search subdirectories.
        exclude: Patterns for the paths and names to skip (see ``Exclusions``).
    """

    paths: tuple[str, ...]
    bounds: Bounds
    most: int = 5000
    passphrases: tuple[str, ...] = field(default=(), repr=False)
    ssh: ssh.SshPlaces = field(default_factory=ssh.SshPlaces)
    recursive: bool = True
    exclude: tuple[str, ...] = ()


@dataclass(frozen=True)
class Inventory:
    """Everything that a search found. Keys, certificates, CSRs and authorized_keys entries are sorted by path.

    Attributes:
        read_folders: The directories with keys in which every file was read completely, and which contain no link.
        not_looked_at: Messages about what was not examined.
        files: The number of files opened.
        folders: The number of directories opened.
        complete: False if a limit ended the search early or omitted results.
    """

    keys: tuple[PlacedKey, ...] = ()
    certificates: tuple[PlacedCertificate, ...] = ()
    requests: tuple[PlacedCertificate, ...] = ()
    entries: tuple[PlacedEntry, ...] = ()
    read_folders: frozenset[str] = frozenset()
    not_looked_at: tuple[str, ...] = ()
    files: int = 0
    folders: int = 0
    complete: bool = True


def run(spec: Wanted) -> Inventory:
    """Search the host for private keys, certificates, CSRs and authorized_keys entries.

    Raises:
        OptionError: An exclusion is neither an absolute path nor a file name.
    """
    return _Search(spec).run()


@dataclass
class _Certificate:
    """A certificate or CSR, and the files in which it has been found so far.

    Attributes:
        facts: The parsed certificate or CSR, or None if it is malformed.
        more: The number of files whose paths were not stored.
        last: The path that was added most recently.
    """

    facts: CertificateFacts | None
    paths: list[str]
    more: int = 0
    last: str = ""

    def add(self, path: str, keep: bool) -> int:
        """Record another file that contains the certificate, and return the number of bytes stored for it.

        Two copies in one file count once. Unless ``keep`` is true, the file is only counted.
        """
        if path in (self.last, self.paths[0]):
            return 0

        self.last = path
        if keep and len(self.paths) < _MOST_PATHS:
            self.paths.append(path)
            return len(path)
        self.more += 1
        return 0


class _Search:
    """The state of one search."""

    def __init__(self, spec: Wanted) -> None:
        self._wanted = spec
        excludes = Exclusions(spec.exclude) if spec.exclude else None
        self._walk = Walk(spec.bounds, _may_hold, excludes=excludes, mounts=read_mounts())
        self._problems = Problems()
        self._keys: list[PlacedKey] = []
        self._certificates: dict[bytes, _Certificate] = {}  # by SHA-256 digest
        self._entries: dict[tuple[int, int, int], PlacedEntry] = {}  # by device, inode and line number
        self._per_key: dict[str, int] = {}
        self._bytes = 0
        self._beyond = 0
        self._complete = True

    def run(self) -> Inventory:
        """Search the directories and the authorized_keys files, try the passphrases, and return the sorted results."""
        fully_read = self._search_folders()  # 1
        self._search_ssh()  # 2
        self._try_passphrases()  # 3
        if self._beyond:
            self._complete = False
            self._problems.add(f"{self._beyond} more keys, certificates or entries: not looked at, search.max_results")

        keys = sorted(self._keys, key=lambda found: (found.place.path, found.part or 0))
        entries = sorted(self._entries.values(), key=lambda found: (found.place.path, found.entry.line))
        parsed = self._list_parsed_certificates()
        return Inventory(
            keys=tuple(keys),
            certificates=tuple(found for found in parsed if found.facts.kind == certificate_parts.CERTIFICATE),
            requests=tuple(found for found in parsed if found.facts.kind == certificate_parts.REQUEST),
            entries=tuple(entries),
            read_folders=fully_read,
            not_looked_at=self._problems.sentences(),
            files=self._walk.files,
            folders=self._walk.folders,
            complete=self._complete and self._walk.complete,
        )

    def _list_parsed_certificates(self) -> list[PlacedCertificate]:
        """Return the well-formed certificates and CSRs that were found, sorted by their first path."""
        parsed = []
        for certificate in self._certificates.values():
            if certificate.facts:
                parsed.append(PlacedCertificate(certificate.facts, sorted(certificate.paths), certificate.more))
        parsed.sort(key=lambda found: (found.paths[0], found.facts.der))
        return parsed

    # --- directories --------------------------------------------------------------------------------------------------

    def _search_folders(self) -> frozenset[str]:
        """Record the contents of all directories, and return those that contain keys and were read completely."""
        if self._wanted.recursive:
            walk_items = self._walk.run(deep=self._wanted.paths)
        else:
            walk_items = self._walk.run(flat=self._wanted.paths)

        fully_read = set()
        directory_has_keys = False
        directory_has_unread_data = False
        skipped_links = 0
        skipped_mount_points = 0
        truncated_files = 0
        for item in walk_items:
            if isinstance(item, Missed):
                self._problems.add(item.text)
            elif isinstance(item, FolderEnd):
                if directory_has_keys and item.plain and not directory_has_unread_data:
                    fully_read.add(item.folder)
                directory_has_keys = False
                directory_has_unread_data = False
                skipped_links += item.links
                skipped_mount_points += item.elsewhere
            else:
                if item.is_cut:
                    truncated_files += 1
                has_keys, has_unread_data = self._take(item)
                directory_has_keys |= has_keys
                directory_has_unread_data |= has_unread_data

        if skipped_links:
            self._problems.add(f"{skipped_links} symbolic links were not followed")
        if skipped_mount_points:
            self._problems.add(f"{skipped_mount_points} directories on other file systems were skipped")
        if truncated_files:
            self._problems.add(f"{truncated_files} files over 1 MiB were examined only up to that size")
        return frozenset(fully_read)

    def _take(self, file: File) -> tuple[bool, bool]:
        """Record the keys, certificates, CSRs and authorized_keys entries in one file.

        Returns:
            Whether a key was recorded, and whether anything other than a key could not be read.
        """
        file_info = _make_place(file.path, file.status)
        name = file.path.rpartition("/")[2]
        if name.startswith(_AUTHORIZED_KEYS):
            self._take_entries(file_info, file.status, file.content)

        contents = file_contents.read(file.content)
        problems = self._take_contents(file_info, contents)
        for text in problems:
            self._problems.add(f"{reading.show(file.path)}: not looked at, {text}")

        has_keys = bool(self._keys) and self._keys[-1].place is file_info
        has_unread_data = bool(problems) or contents.locked
        return has_keys, has_unread_data

    def _take_contents(self, file_info: Place, contents: Contents) -> list[str]:
        """Record a file's keys, certificates and CSRs, and return distinct messages about what could not be read."""
        has_several_keys = len(contents.keys) > 1
        for number, key in enumerate(contents.keys, 1):
            part = number if has_several_keys else None
            self._keep_key(PlacedKey(file_info, part, key))

        problems = list(contents.broken)
        for data in contents.certificates:
            problems += self._keep_certificate(file_info.path, data)
        return list(dict.fromkeys(problems))

    def _keep_key(self, found: PlacedKey) -> None:
        """Record a key, or only count it if the limit has been reached.

        Its encrypted data is kept only if there are passphrases to try and the memory limit allows it.
        """
        if len(self._keys) >= self._wanted.most:
            self._beyond += 1
            return

        encrypted_data = found.key.sealed
        exceeds_memory_limit = self._bytes + len(encrypted_data) > _MOST_BYTES
        if encrypted_data and (not self._wanted.passphrases or exceeds_memory_limit):
            found = replace(found, key=replace(found.key, sealed=b""))
        self._bytes += len(found.key.sealed)
        self._keys.append(found)

    def _keep_certificate(self, path: str, data: bytes) -> tuple[str, ...]:
        """Record a DER certificate or CSR within the limits, and return a message if it is new and malformed."""
        digest = hashlib.sha256(data).digest()
        existing = self._certificates.get(digest)
        if existing is not None:
            added_bytes = existing.add(path, keep=self._bytes < _MOST_BYTES)
            self._bytes += added_bytes
            return ()

        if len(self._certificates) >= _MOST_CERTIFICATES or self._bytes + len(data) > _MOST_BYTES:
            self._beyond += 1
            return ()

        facts, problems = _read_facts(data, path)
        if facts:
            count_for_key = self._per_key.get(facts.key_id, 0)
            if count_for_key >= _MOST_PER_KEY:
                self._beyond += 1
                return ()
            self._per_key[facts.key_id] = count_for_key + 1

        self._certificates[digest] = _Certificate(facts, [path])
        self._bytes += len(data)
        return problems

    # --- SSH ----------------------------------------------------------------------------------------------------------

    def _search_ssh(self) -> None:
        """Record the entries in the authorized_keys files of all accounts, and in those that the task names."""
        problems: list[str] = []
        paths = [*ssh.list_authorized_files(self._wanted.ssh, problems), *self._wanted.ssh.extra]
        for path, data in reading.read_present(paths, reading.MAX_SIZE, problems):
            with contextlib.suppress(OSError):  # the file may have been removed since it was read
                status = os.stat(path)
                self._take_entries(_make_place(path, status), status, data)

        for text in problems:
            self._problems.add(text)

    def _take_entries(self, file_info: Place, status: os.stat_result, data: bytes) -> None:
        """Record the entries of an authorized_keys file within the limit, once even if the file has several names."""
        for entry in authorized.read(data):
            if len(self._entries) >= self._wanted.most:
                self._beyond += 1
            else:
                entry_id = (status.st_dev, status.st_ino, entry.line)
                self._entries.setdefault(entry_id, PlacedEntry(file_info, entry))

    # --- passphrases --------------------------------------------------------------------------------------------------

    def _try_passphrases(self) -> None:
        """Try the passphrases on each encrypted key until the deadline, and record what they decrypt."""
        if not self._wanted.passphrases:
            return

        deadline = self._wanted.bounds.deadline
        found_keys = self._keys
        self._keys = []
        untried = 0
        for found in found_keys:
            if not found.key.sealed:
                self._keep_key(found)
            elif time.monotonic() >= deadline:
                untried += 1
                self._keep_key(found)
            else:
                contents = opening.open_closed_key(found.key, self._wanted.passphrases, deadline)
                self._record_decrypted(found, contents)

        if untried:
            self._complete = False
            self._problems.add(f"{untried} encrypted keys: no passphrase was tried, because of search.max_seconds")

    def _record_decrypted(self, encrypted: PlacedKey, contents: Contents) -> None:
        """Record the keys and certificates that resulted from trying the passphrases on one encrypted key."""
        has_several_keys = len(contents.keys) > 1 or encrypted.part is not None
        for number, key in enumerate(contents.keys, encrypted.part or 1):
            part = number if has_several_keys else None
            self._keep_key(PlacedKey(encrypted.place, part, key))
        for data in contents.certificates:
            self._keep_certificate(encrypted.place.path, data)


def _may_hold(head: bytes, name: str) -> bool:
    """Return whether a file's first bytes suggest keys or certificates, or its name suggests authorized_keys."""
    return file_contents.is_candidate(head) or name.startswith(_AUTHORIZED_KEYS)


def _read_facts(data: bytes, path: str) -> tuple[CertificateFacts | None, tuple[str, ...]]:
    """Parse a DER certificate or CSR; return its facts and no message, or None and an error message."""
    try:
        return certificate_reading.read_tolerantly(data, reading.show(path)), ()
    except FormatError as error:
        return None, (f"invalid certificate or CSR: {error}",)


def _make_place(path: str, status: os.stat_result) -> Place:
    return Place(path, status.st_mode & 0o7777, status.st_uid, status.st_gid, status.st_mtime, status.st_nlink)
