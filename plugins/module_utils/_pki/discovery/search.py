# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find all private keys, certificates, CSRs and authorized_keys entries in some directories, for the fleet audit.

1. Walk the directories (usage/directory_walk.py), and read the files that may contain any of these (file_contents.py).
   Then read the single files that the walk has not reached.
2. Read the authorized_keys files of this host's accounts, wherever they are.
3. Try the passphrases on the encrypted keys, in the remaining time (key_decryption.py).
4. Fill the remaining room with the host's history, such as a CA's records (history.py). It uses up no limit.

Each certificate, even a malformed one, is parsed once, however many copies exist. Everything that is kept is public or
encrypted, and limited in number and size.

The tests compare the search with OpenSSL on the files of cryptography-vectors (test_discovery_corpus.py), and fuzz it.
Files from keytool, OpenSSL's tpm2 provider and ``wg genkey`` were checked only once, by hand.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import time
from collections import Counter
from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError
from ..keys import certificate_parts
from ..usage import certificate_reading, ssh, untrusted_files
from ..usage.directory_walk import DirectorySummary, File, Limits, Unreadable, Walk
from ..usage.key_evidence import CertificateFacts
from . import authorized_keys, file_contents, history, key_decryption
from .authorized_keys import Entry
from .found_keys import Contents, FoundKey
from .search_scope import Exclusions, Problems, read_mounts

#: Limits on what is kept in memory. They are far above what any normal host has.
_MAX_CERTIFICATES = 100_000
_MAX_BYTES = 64 * 1024 * 1024
_MAX_CERTIFICATES_PER_KEY = 1000
_MAX_PATHS_PER_CERTIFICATE = 8
_AUTHORIZED_KEYS = "authorized_keys"


@dataclass(frozen=True)
class FileInfo:
    """The path and metadata of a file in which something was found; ``links`` is its number of hard links."""

    path: str
    mode: int
    uid: int
    gid: int
    modified: float
    links: int


@dataclass(frozen=True)
class LocatedKey:
    """A private key and its file; ``part`` is its position, from 1, in a file with several keys, and otherwise None."""

    file_info: FileInfo
    part: int | None
    key: FoundKey


@dataclass(frozen=True)
class LocatedCertificate:
    """A certificate or CSR, the first few files that contain it, and the number of further such files."""

    facts: CertificateFacts
    paths: list[str]
    more_paths: int


@dataclass(frozen=True)
class LocatedEntry:
    """An authorized_keys entry and its file."""

    file_info: FileInfo
    entry: Entry


@dataclass(frozen=True)
class SearchSpec:
    """The scope and limits of a search.

    Attributes:
        paths: The directories to search.
        limits: The limits of the directory walk.
        max_results: The maximum number of keys, and separately of authorized_keys entries, that are kept. The
            history is added only while there are fewer certificates, or CSRs.
        passphrases: The passphrases to try on encrypted keys.
        ssh: The paths of this host's SSH files.
        recursive: Whether to search subdirectories.
        exclude: Patterns for the paths and names to skip (see ``Exclusions``).
        files: Single files to search too, by their paths without links. They need not exist.
        state_dir: The state directory, without links.
    """

    paths: tuple[str, ...]
    limits: Limits
    max_results: int = 5000
    passphrases: tuple[str, ...] = field(default=(), repr=False)
    ssh: ssh.SshPaths = field(default_factory=ssh.SshPaths)
    recursive: bool = True
    exclude: tuple[str, ...] = ()
    files: frozenset[str] = frozenset()
    state_dir: str | None = None


@dataclass(frozen=True)
class Inventory:
    """Everything that a search found. Keys, certificates, CSRs and authorized_keys entries are sorted by path.

    Attributes:
        searched_directories: The directories with keys in which every file was read completely, and which contain no
            link.
        not_looked_at: Messages about what was not examined.
        files: The number of files opened.
        directories: The number of directories opened.
        complete: False if a limit ended the search early or omitted results.
    """

    keys: tuple[LocatedKey, ...] = ()
    certificates: tuple[LocatedCertificate, ...] = ()
    csrs: tuple[LocatedCertificate, ...] = ()
    entries: tuple[LocatedEntry, ...] = ()
    searched_directories: frozenset[str] = frozenset()
    not_looked_at: tuple[str, ...] = ()
    files: int = 0
    directories: int = 0
    complete: bool = True


def run(spec: SearchSpec) -> Inventory:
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
        more_paths: The number of files whose paths were not stored.
        last_path: The path that was added most recently.
    """

    facts: CertificateFacts | None
    paths: list[str]
    more_paths: int = 0
    last_path: str = ""

    def add_path(self, path: str, keep: bool) -> int:
        """Store the path of another file that contains the certificate; return its length, or 0 if it is not stored.

        Two copies in one file count once. If ``keep`` is false or there are too many paths, the file is only counted.
        """
        if path in (self.last_path, self.paths[0]):
            return 0

        self.last_path = path
        if keep and len(self.paths) < _MAX_PATHS_PER_CERTIFICATE:
            self.paths.append(path)
            return len(path)
        self.more_paths += 1
        return 0


class _Search:
    """The state of one search."""

    def __init__(self, spec: SearchSpec) -> None:
        """Prepare a search for keys and certificates, with the directories, exclusions and limits in ``spec``."""
        self._spec = spec
        excludes = Exclusions(spec.exclude) if spec.exclude else None
        self._walk = Walk(
            spec.limits, _should_read, excludes=excludes, mounts=read_mounts(), is_uncounted=history.is_ca_directory
        )
        self._history = history.History(spec.state_dir)
        self._problems = Problems()
        self._unread_files = set(spec.files)
        self._keys: list[LocatedKey] = []
        self._certificates: dict[bytes, _Certificate] = {}  # by SHA-256 digest
        self._entries: dict[tuple[int, int, int], LocatedEntry] = {}  # by device, inode and line number
        self._certificate_counts: dict[str, int] = {}
        self._stored_bytes = 0
        self._omitted = 0
        self._complete = True

    def run(self) -> Inventory:
        """Search the directories and the authorized_keys files, try the passphrases, and return the sorted results."""
        fully_read = self._search_directories()  # 1
        self._search_single_files()
        self._search_authorized_keys()  # 2
        self._try_passphrases()  # 3
        self._add_history()  # 4
        if self._omitted:
            self._complete = False
            self._problems.add(f"{self._omitted} more keys, certificates or entries: not looked at, search.max_results")

        keys = sorted(self._keys, key=lambda found: (found.file_info.path, found.part or 0))
        entries = sorted(self._entries.values(), key=lambda found: (found.file_info.path, found.entry.line))
        parsed = self._list_parsed_certificates()
        return Inventory(
            keys=tuple(keys),
            certificates=tuple(found for found in parsed if found.facts.kind == certificate_parts.CERTIFICATE),
            csrs=tuple(found for found in parsed if found.facts.kind == certificate_parts.CSR),
            entries=tuple(entries),
            searched_directories=fully_read,
            not_looked_at=self._problems.list_messages(),
            files=self._walk.files,
            directories=self._walk.directories,
            complete=self._complete and self._walk.complete,
        )

    def _list_parsed_certificates(self) -> list[LocatedCertificate]:
        """Return the well-formed certificates and CSRs that were found, sorted by their first path."""
        parsed = []
        for certificate in self._certificates.values():
            if certificate.facts:
                parsed.append(LocatedCertificate(certificate.facts, sorted(certificate.paths), certificate.more_paths))
        parsed.sort(key=lambda found: (found.paths[0], found.facts.der))
        return parsed

    # --- directories --------------------------------------------------------------------------------------------------

    def _search_directories(self) -> frozenset[str]:
        """Record the keys and certificates in the directories to search.

        Return the directories that contain a private key, and in which nothing was skipped or left unread.
        """
        if self._spec.recursive:
            walk_items = self._walk.run(deep=self._spec.paths)
        else:
            walk_items = self._walk.run(flat=self._spec.paths)

        fully_read = set()
        directory_has_keys = False
        directory_has_unread_data = False
        skipped_links = 0
        skipped_mount_points = 0
        truncated_files = 0
        for item in walk_items:
            if isinstance(item, Unreadable):
                self._problems.add(item.text)
            elif isinstance(item, DirectorySummary):
                if directory_has_keys and item.fully_read and not directory_has_unread_data:
                    fully_read.add(item.directory)
                directory_has_keys = False
                directory_has_unread_data = False
                skipped_links += item.links
                skipped_mount_points += item.mount_points
            else:
                if item.is_truncated:
                    truncated_files += 1
                self._unread_files.discard(item.path)
                has_keys, has_unread_data = self._record_file(item)
                directory_has_keys |= has_keys
                directory_has_unread_data |= has_unread_data

        if skipped_links:
            self._problems.add(f"{skipped_links} symbolic links were not followed")
        if skipped_mount_points:
            self._problems.add(f"{skipped_mount_points} directories on other file systems were skipped")
        if truncated_files:
            self._problems.add(f"{truncated_files} files over 1 MiB were examined only up to that size")
        return frozenset(fully_read)

    def _search_single_files(self) -> None:
        """Record the keys and certificates in those of the single files that exist and were not read yet."""
        problems: list[str] = []
        paths = sorted(self._unread_files)
        for path, data in untrusted_files.read_existing_files(paths, untrusted_files.MAX_SIZE, problems):
            with contextlib.suppress(FileNotFoundError):  # the file may have been removed since it was read
                self._record_file(File(os.path.dirname(path), path, os.stat(path), data))

        for text in problems:
            self._problems.add(text)

    def _record_file(self, file: File) -> tuple[bool, bool]:
        """Record the keys, certificates, CSRs and authorized_keys entries in one file.

        Returns:
            Whether a key was recorded, and whether anything other than a key could not be read.
        """
        file_info = _build_file_info(file.path, file.status)
        name = file.path.rpartition("/")[2]
        if name.startswith(_AUTHORIZED_KEYS):
            self._record_entries(file_info, file.status, file.content)

        contents = file_contents.read(file.content, file.path)
        if self._history.set_aside(file, contents):
            contents = replace(contents, certificates=contents.certificates[1:])
        problems = self._record_contents(file_info, contents)
        for text in problems:
            self._problems.add(f"{untrusted_files.format_path(file.path)}: not looked at, {text}")

        has_keys = bool(self._keys) and self._keys[-1].file_info is file_info
        has_unread_data = bool(problems) or contents.has_encrypted_parts
        return has_keys, has_unread_data

    def _record_contents(self, file_info: FileInfo, contents: Contents) -> list[str]:
        """Record a file's keys, certificates and CSRs, and return distinct messages about what could not be read."""
        has_several_keys = len(contents.keys) > 1
        for number, key in enumerate(contents.keys, 1):
            part = number if has_several_keys else None
            self._record_key(LocatedKey(file_info, part, key))

        problems = list(contents.problems)
        for data in contents.certificates:
            if not self._record_certificate(file_info.path, data, problems):
                self._omitted += 1
        return list(dict.fromkeys(problems))

    def _record_key(self, found: LocatedKey) -> None:
        """Add a private key to the search's results, or only count it if ``max_results`` has been reached.

        Its encrypted data is kept only if there are passphrases to try and the memory limit allows it.
        """
        if len(self._keys) >= self._spec.max_results:
            self._omitted += 1
            return

        encrypted_data = found.key.encrypted_data
        exceeds_memory_limit = self._stored_bytes + len(encrypted_data) > _MAX_BYTES
        if encrypted_data and (not self._spec.passphrases or exceeds_memory_limit):
            found = replace(found, key=replace(found.key, encrypted_data=b""))
        self._stored_bytes += len(found.key.encrypted_data)
        self._keys.append(found)

    def _record_certificate(self, path: str, data: bytes, problems: list[str]) -> bool:
        """Add a DER certificate or CSR to the search's results; return False if a size or count limit prevents that.

        ``problems`` receives a message if it is malformed and was not seen before.
        """
        digest = hashlib.sha256(data).digest()
        existing = self._certificates.get(digest)
        if existing is not None:
            added_bytes = existing.add_path(path, keep=self._stored_bytes < _MAX_BYTES)
            self._stored_bytes += added_bytes
            return True

        if len(self._certificates) >= _MAX_CERTIFICATES or self._stored_bytes + len(data) > _MAX_BYTES:
            return False

        facts, messages = _parse_certificate(data, path)
        if facts:
            count_for_key = self._certificate_counts.get(facts.key_id, 0)
            if count_for_key >= _MAX_CERTIFICATES_PER_KEY:
                return False
            self._certificate_counts[facts.key_id] = count_for_key + 1

        self._certificates[digest] = _Certificate(facts, [path])
        self._stored_bytes += len(data)
        problems += messages
        return True

    def _add_history(self) -> None:
        """Add as much of the history as fits into the results, and report the number of the rest."""
        found_key_ids = {found.key.facts.key_id for found in self._keys if found.key.facts}
        counts = Counter(found.facts.kind for found in self._certificates.values() if found.facts)
        omitted = self._history.count
        for old in self._history.list_by_importance(found_key_ids):
            is_new = hashlib.sha256(old.der).digest() not in self._certificates
            if is_new and counts[old.kind] >= self._spec.max_results:
                continue
            problems: list[str] = []
            if self._record_certificate(old.path, old.der, problems):
                counts[old.kind] += int(is_new)
                omitted -= 1
            for text in problems:
                self._problems.add(f"{untrusted_files.format_path(old.path)}: not looked at, {text}")

        if omitted:
            self._problems.add(
                f"{omitted} older certificates and CSRs that this collection keeps, such as a CA's records, were not "
                "returned; their files contain no private key"
            )

    # --- SSH ----------------------------------------------------------------------------------------------------------

    def _search_authorized_keys(self) -> None:
        """Record the entries in the authorized_keys files of all accounts, and in those that the task names."""
        problems: list[str] = []
        paths = [*ssh.list_authorized_files(self._spec.ssh, problems), *self._spec.ssh.extra]
        for path, data in untrusted_files.read_existing_files(paths, untrusted_files.MAX_SIZE, problems):
            with contextlib.suppress(OSError):  # the file may have been removed since it was read
                status = os.stat(path)
                self._record_entries(_build_file_info(path, status), status, data)

        for text in problems:
            self._problems.add(text)

    def _record_entries(self, file_info: FileInfo, status: os.stat_result, data: bytes) -> None:
        """Add an authorized_keys file's entries to the search's results, up to ``max_results``.

        A file with several names, through links, is recorded once.
        """
        for entry in authorized_keys.read(data):
            if len(self._entries) >= self._spec.max_results:
                self._omitted += 1
            else:
                entry_id = (status.st_dev, status.st_ino, entry.line)
                self._entries.setdefault(entry_id, LocatedEntry(file_info, entry))

    # --- passphrases --------------------------------------------------------------------------------------------------

    def _try_passphrases(self) -> None:
        """Try the passphrases on each encrypted key until the deadline, and record what they decrypt."""
        if not self._spec.passphrases:
            return

        deadline = self._spec.limits.deadline
        found_keys = self._keys
        self._keys = []
        untried = 0
        for found in found_keys:
            if not found.key.encrypted_data:
                self._record_key(found)
            elif time.monotonic() >= deadline:
                untried += 1
                self._record_key(found)
            else:
                contents = key_decryption.try_passphrases(found.key, self._spec.passphrases, deadline)
                self._record_decrypted(found, contents)

        if untried:
            self._complete = False
            self._problems.add(f"{untried} encrypted keys: no passphrase was tried, because of search.max_seconds")

    def _record_decrypted(self, encrypted: LocatedKey, contents: Contents) -> None:
        """Record the keys and certificates that resulted from trying the passphrases on one encrypted key."""
        has_several_keys = len(contents.keys) > 1 or encrypted.part is not None
        for number, key in enumerate(contents.keys, encrypted.part or 1):
            part = number if has_several_keys else None
            self._record_key(LocatedKey(encrypted.file_info, part, key))
        for data in contents.certificates:
            if not self._record_certificate(encrypted.file_info.path, data, problems=[]):
                self._omitted += 1


def _should_read(head: bytes, name: str) -> bool:
    """Return whether a file's first bytes suggest keys or certificates, or its name suggests authorized_keys."""
    return file_contents.is_candidate(head) or name.startswith(_AUTHORIZED_KEYS)


def _parse_certificate(data: bytes, path: str) -> tuple[CertificateFacts | None, tuple[str, ...]]:
    """Parse a DER certificate or CSR; return the parsed form and no message, or None and an error message."""
    try:
        return certificate_reading.read_tolerantly(data, untrusted_files.format_path(path)), ()
    except FormatError as error:
        return None, (f"invalid certificate or CSR: {error}",)


def _build_file_info(path: str, status: os.stat_result) -> FileInfo:
    """Return a file's path, mode, uid, gid, modification time and number of hard links."""
    return FileInfo(path, status.st_mode & 0o7777, status.st_uid, status.st_gid, status.st_mtime, status.st_nlink)
