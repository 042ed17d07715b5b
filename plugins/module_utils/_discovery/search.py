# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet audit's eyes: all private keys, certificates, requests and authorized_keys entries below some folders.

1. Walk the folders (_usage/folder_walk.py); read what may hold something (file_contents.py).
2. Read SSH's files of this host's accounts, wherever they lie.
3. Try the passphrases on what stayed closed, with what is left of the time (opening.py).

Each certificate is read once, however many copies lie around, and so is one that is broken. What is kept is public, or
encrypted, and bounded in number and in bytes.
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

#: Bounds on what is kept, whatever lies around: far above what any host has.
_MOST_CERTIFICATES = 100_000
_MOST_BYTES = 64 * 1024 * 1024
_MOST_PER_KEY = 1000
_MOST_PATHS = 8
_AUTHORIZED_KEYS = "authorized_keys"


@dataclass(frozen=True)
class Place:
    """A file in which something was found: its path, mode, owner's and group's number, time of writing, links."""

    path: str
    mode: int
    uid: int
    gid: int
    modified: float
    links: int


@dataclass(frozen=True)
class PlacedKey:
    """A private key and its place; ``part`` is its number in a file with several, else None."""

    place: Place
    part: int | None
    key: FoundKey


@dataclass(frozen=True)
class PlacedCertificate:
    """A certificate or request, the first paths where it lies, and in how many files more it does."""

    facts: CertificateFacts
    paths: list[str]
    more_paths: int


@dataclass(frozen=True)
class PlacedEntry:
    """An entry of an authorized_keys file and its place."""

    place: Place
    entry: Entry


@dataclass(frozen=True)
class Wanted:
    """What to search, and how far.

    Attributes:
        paths: of folders.
        bounds: of the walk.
        most: keys, and entries, that are kept.
        passphrases: to try.
        ssh: where this host's SSH files are.
        recursive: also the folders below.
        exclude: what is not looked at (see ``bounds.Exclusions``).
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
    """What was found.

    Attributes:
        keys, certificates, requests, entries: sorted by path.
        read_folders: folders with keys of which every file was read to its end, and that hold no link.
        not_looked_at: one sentence for what was left out.
        files, folders: how many were opened.
        complete: no bound has cut the search short.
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
    """See the module's docstring.

    Raises:
        OptionError: an exclusion is no path and no name.
    """
    return _Search(spec).run()


@dataclass
class _Certificate:

    facts: CertificateFacts | None
    paths: list[str]
    more: int = 0
    last: str = ""

    def add(self, path: str, keep: bool) -> int:
        """Another place (twice in one file is one place); how many bytes that takes."""
        if path in (self.last, self.paths[0]):
            return 0

        self.last = path
        if keep and len(self.paths) < _MOST_PATHS:
            self.paths.append(path)
            return len(path)
        self.more += 1
        return 0


class _Search:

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
        """The folders with keys that were read plainly (see Inventory)."""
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
        """Whether there are keys in it, and whether something in it, but for keys, could not be read."""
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
        """Keeps what is in a file; returns what could not be read."""
        has_several_keys = len(contents.keys) > 1
        for number, key in enumerate(contents.keys, 1):
            part = number if has_several_keys else None
            self._keep_key(PlacedKey(file_info, part, key))

        problems = list(contents.broken)
        for data in contents.certificates:
            problems += self._keep_certificate(file_info.path, data)
        return list(dict.fromkeys(problems))

    def _keep_key(self, found: PlacedKey) -> None:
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
        problems: list[str] = []
        paths = [*ssh.list_authorized_files(self._wanted.ssh, problems), *self._wanted.ssh.extra]
        for path, data in reading.read_present(paths, reading.MAX_SIZE, problems):
            with contextlib.suppress(OSError):  # the file may have been removed since it was read
                status = os.stat(path)
                self._take_entries(_make_place(path, status), status, data)

        for text in problems:
            self._problems.add(text)

    def _take_entries(self, file_info: Place, status: os.stat_result, data: bytes) -> None:
        for entry in authorized.read(data):
            if len(self._entries) >= self._wanted.most:
                self._beyond += 1
            else:
                entry_id = (status.st_dev, status.st_ino, entry.line)
                self._entries.setdefault(entry_id, PlacedEntry(file_info, entry))

    # --- passphrases --------------------------------------------------------------------------------------------------

    def _try_passphrases(self) -> None:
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
    return file_contents.is_candidate(head) or name.startswith(_AUTHORIZED_KEYS)


def _read_facts(data: bytes, path: str) -> tuple[CertificateFacts | None, tuple[str, ...]]:
    """What a certificate or request says, or why that cannot be read."""
    try:
        return certificate_reading.read_tolerantly(data, reading.show(path)), ()
    except FormatError as error:
        return None, (f"invalid certificate or CSR: {error}",)


def _make_place(path: str, status: os.stat_result) -> Place:
    return Place(path, status.st_mode & 0o7777, status.st_uid, status.st_gid, status.st_mtime, status.st_nlink)
