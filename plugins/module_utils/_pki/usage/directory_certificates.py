# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find certificates and CSRs in the directories of keys, and in directories that the user names.

The number of files, the bytes per file and the time for encrypted files are limited. Every file is read, and links to
files are followed, since certificates are public and tools like certbot store them elsewhere. Anything that is skipped
because of a limit or a link is reported.

An unreadable file in a key's directory that may be a certificate (see embedded.py) blocks archiving, because that is
the easiest way to hide one. A directory that the user names must exist and be searched completely.
"""

from __future__ import annotations

import hashlib
import os
import re
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..._base import predictions
from ..._base.errors import FormatError, OptionError
from ..._base.formats.names import list_first
from . import certificate_reading, directory_walk, embedded
from .key_evidence import REPAIR_REMEDY, RUN_AS_ROOT_REMEDY, CertificateFacts, UnreadableEvidence
from .untrusted_files import format_path

MAX_FILES = 20_000
_MAX_PROBLEMS = 100
#: The total time for trying well-known passphrases, since a file's author chooses the cost of an attempt.
_MAX_SECONDS = 20
_ENCRYPTED_PKCS12_REMEDY = (
    "List it with its passphrase in keyops_keys (for the module, in other_keys), re-export it with unencrypted "
    "certificates (openssl pkcs12 -export -certpbe NONE), or move it to another directory."
)
_NOT_DECRYPTED_REMEDY = (
    "The passphrase that is given for it does not decrypt it: correct that, or move the file to another directory."
)
_DIRECTORY_REMEDY = "Archive as root (become: true), or move the key to a directory of its own."
_PEM_PRIVATE_KEY = b"PRIVATE KEY-----"
#: The name that a rotation gives to an old file.
_OLD_FILE_NAME = re.compile(r"\.([0-9a-f]{16})\Z")

#: The message for a search path that is not a directory.
NOT_A_DIRECTORY = "is not a directory on this host"


@dataclass(frozen=True)
class Findings:
    """The result of a search for certificates.

    Attributes:
        certificates: The certificates and CSRs, for any key.
        not_looked_at: A message for each skipped file or directory, and each limit that was reached.
        unreadable: The skipped items in a key's directory that may be certificates.
        opened: The SHA-256 of encrypted PKCS#12 files whose certificates are included or were evaluated earlier.
        searched_directories: The real paths of directories that were searched as strictly as a key's, with nothing
            unreadable.
    """

    certificates: tuple[CertificateFacts, ...] = ()
    not_looked_at: tuple[str, ...] = ()
    unreadable: tuple[UnreadableEvidence, ...] = ()
    opened: frozenset[str] = frozenset()
    searched_directories: frozenset[str] = frozenset()


def search(
    directories: Iterable[str],
    key_directories: Iterable[str] = (),
    exported: Iterable[str] = (),
    known_pkcs12_digests: frozenset[str] = frozenset(),
    max_files: int = MAX_FILES,
    skipped: frozenset[str] = frozenset(),
    find_passphrases: Callable[[str], Sequence[str]] | None = None,
    public_keys: Collection[bytes] = (),
) -> Findings:
    """Search every regular file in the directories for certificates and CSRs, each directory and file once.

    Args:
        directories: Absolute paths that the user names. They are searched recursively.
        key_directories: The directories of the keys. They are searched first, without their subdirectories.
        exported: The SHA-256 of PKCS#12 files that this host wrote itself. They are not reported as unreadable
            although they are encrypted. Iterated only if needed.
        known_pkcs12_digests: The SHA-256 of encrypted PKCS#12 files whose certificates the caller already knows.
        max_files: The limit for all directories together.
        skipped: The paths, with resolved directories, of files that the caller reads itself.
        find_passphrases: Returns the task's passphrases for the PKCS#12 file at a path with resolved directories.
        public_keys: The DER public keys of interest, if known. Old certificates of other keys may then be omitted.

    Raises:
        OptionError: One of ``directories`` is not a directory, or cannot be searched completely.
    """
    existing = []
    for directory in directories:
        if not _tolerate_missing_directory(directory):
            existing.append(directory)
    check_directories(existing, "search")

    def is_skipped(directory: str, name: str) -> bool:
        """Return whether the search omits this file, because the caller reads it itself."""
        return os.path.join(directory, name) in skipped

    own = {os.path.realpath(directory) for directory in key_directories}
    collector = _Collector(own, known_pkcs12_digests, find_passphrases, public_keys)
    named = {os.path.realpath(directory) for directory in existing}
    limits = directory_walk.Limits(max_files=max_files, max_files_message=f"there are more than {max_files} files")
    walk = directory_walk.Walk(
        limits, lambda head, name: True, every_name=True, excludes=is_skipped if skipped else None
    )
    for item in walk.run(sorted(collector.key_directories), sorted(named)):
        if isinstance(item, directory_walk.File):
            collector.search_file(item)
        elif isinstance(item, directory_walk.DirectorySummary):
            collector.report_skipped(item)
        elif not item.is_directory:
            collector.report([item.text], item.directory, RUN_AS_ROOT_REMEDY)
        elif item.directory in named - collector.key_directories:
            raise OptionError(f"search: {item.text}; archive as root (become: true), or narrow the search")
        else:
            collector.report([item.text], item.directory, _DIRECTORY_REMEDY)

    collector.report_encrypted_files(exported)
    return collector.build_findings()


@dataclass(frozen=True)
class _EncryptedFile:
    """A PKCS#12 file with encrypted certificates, its SHA-256, and its visible structure (encrypted_pkcs12.py)."""

    directory: str
    path: str
    digest: str
    outline: Any
    remedy: str


class _Collector:
    """Collects the certificates and problems of one search."""

    def __init__(
        self,
        own: Iterable[str],
        opened: frozenset[str],
        find_passphrases: Callable[[str], Sequence[str]] | None,
        public_keys: Collection[bytes],
    ) -> None:
        """Start an empty collection of the certificates and problems that a directory search finds.

        Args:
            own: The real paths of the directories that contain the private keys.
            opened: The SHA-256 of encrypted PKCS#12 files whose certificates the caller already knows.
            find_passphrases: Returns the task's passphrases for the PKCS#12 file at a path.
            public_keys: The DER public keys of interest; empty if all are.
        """
        self._find_passphrases = find_passphrases
        self._public_keys = public_keys
        self._old_certificates: Any = None
        self.key_directories = frozenset(own)
        self._known_digests = opened
        self._certificates: list[CertificateFacts] = []
        self._problems: list[str] = []
        self._unreadable: list[UnreadableEvidence] = []
        self._encrypted: list[_EncryptedFile] = []
        self._der_by_directory: dict[str, list[bytes]] = {}
        self._seconds_left = float(_MAX_SECONDS)

    def build_findings(self) -> Findings:
        """Return the result of a directory search for certificates.

        It has the certificates, messages about skipped files, and the unreadable files that may be certificates. The
        certificates and the files are sorted by path, because an error message may quote the first one.
        """
        certificates = sorted(self._certificates, key=lambda facts: facts.source)
        problems = list(dict.fromkeys(self._problems))
        obstacles = sorted(dict.fromkeys(self._unreadable), key=lambda obstacle: obstacle.text)
        listed = list_first(problems, _MAX_PROBLEMS, " were not looked at")
        return Findings(tuple(certificates), tuple(listed), tuple(obstacles))

    def search_file(self, file: directory_walk.File) -> None:
        """Collect the certificates and CSRs in one file, and report its unreadable parts."""
        if file.is_truncated and not embedded.may_contain_certificates(file.content):
            return  # a large file of another type

        unrelated = self._read_unrelated(file)
        if unrelated:
            self._der_by_directory.setdefault(file.directory, []).extend(unrelated)
            return

        source = format_path(file.path)
        problems = []
        if file.is_truncated:
            problems.append(f"{source}: not looked at completely, it is over 1 MiB")
        pieces = list(self._extract_certificates(file))
        certificates = list(_parse_certificates(pieces, source, problems))
        if _PEM_PRIVATE_KEY in file.content:
            certificates = [replace(facts, is_in_key_file=True) for facts in certificates]

        self._certificates += certificates
        in_directory = self._der_by_directory.setdefault(file.directory, [])
        in_directory.extend(facts.der for facts in certificates)
        self.report(problems, file.directory, REPAIR_REMEDY if pieces else None)

    def _read_unrelated(self, file: directory_walk.File) -> list[bytes]:
        """Return the DER in a file if it only has a replaced key's certificates or CSRs; otherwise an empty list."""
        old_name = _OLD_FILE_NAME.search(file.path)
        if not old_name or not self._public_keys or file.is_truncated:
            return []

        if self._old_certificates is None:
            # Imported lazily: only a directory in which keys were rotated needs it.
            from . import old_certificates

            self._old_certificates = old_certificates.OldCertificates(self._public_keys)
        unrelated: list[bytes] = self._old_certificates.read_unrelated(old_name[1], file.content)
        return unrelated

    def report_skipped(self, end: directory_walk.DirectorySummary) -> None:
        """Report the symbolic links and mount points in a directory that were not followed."""
        if end.links:
            self._problems.append(
                f"{format_path(end.directory)}: {end.links} symbolic links to other directories were not followed"
            )
        if end.mount_points:
            self._problems.append(
                f"{format_path(end.directory)}: {end.mount_points} directories on other file systems were skipped"
            )

    def report(self, problems: list[str], directory: str, remedy: str | None) -> None:
        """Record messages (``problems``) about files in a directory that could not be searched for certificates.

        If ``remedy`` (advice for the user) is given and the directory holds private keys, these keys cannot be
        archived, because such a file could be a certificate that lets them sign.
        """
        self._problems += problems
        if remedy and directory in self.key_directories:
            for text in problems:
                self._unreadable.append(UnreadableEvidence(directory, text, remedy))

    def _extract_certificates(self, file: directory_walk.File) -> Iterator[bytes | embedded.Damaged]:
        """Yield the DER certificates in a file, and a ``Damaged`` marker for each unreadable part that may be one.

        PKCS#12 data that no known passphrase decrypts is remembered, to be reported after the search.
        """
        for piece in embedded.find(file.content):
            if not isinstance(piece, embedded.EncryptedPkcs12):
                yield piece
                continue
            # Imported lazily: few key directories have such a file.
            from . import encrypted_pkcs12

            digest = hashlib.sha256(file.content).hexdigest()
            if digest in self._known_digests:
                continue
            given = self._find_passphrases(file.path) if self._find_passphrases else ()
            # Each file that the user has declared gets its own time, so that their number causes no refusal.
            certificates = encrypted_pkcs12.decrypt(piece.content, given, time.monotonic() + _MAX_SECONDS)
            if not certificates:
                deadline = time.monotonic() + self._seconds_left
                certificates = encrypted_pkcs12.decrypt(piece.content, encrypted_pkcs12.KNOWN_PASSPHRASES, deadline)
                self._seconds_left = deadline - time.monotonic()
            yield from certificates
            if not certificates:
                outline = encrypted_pkcs12.read_outline(piece.content)
                remedy = _NOT_DECRYPTED_REMEDY if given else _ENCRYPTED_PKCS12_REMEDY
                self._encrypted.append(_EncryptedFile(file.directory, file.path, digest, outline, remedy))

    def report_encrypted_files(self, exported: Iterable[str]) -> None:
        """Report the encrypted PKCS#12 files that may hide an unknown certificate. Call this after all files are read.

        ``exported`` has the SHA-256 of the files that this host exported itself, which are not reported.
        """
        if not self._encrypted:
            return
        exported_digests = frozenset(exported)
        for file in self._encrypted:
            if file.digest not in exported_digests and file.outline.may_hide_certificates(
                self._der_by_directory.get(file.directory, [])
            ):
                text = f"{format_path(file.path)}: not looked at, the certificates in this PKCS#12 file are encrypted"
                self.report([text], file.directory, file.remedy)


def _parse_certificates(
    pieces: Iterable[bytes | embedded.Damaged], source: str, problems: list[str]
) -> Iterator[CertificateFacts]:
    """Parse DER certificates and CSRs, and add a message to ``problems`` for each damaged one."""
    for piece in pieces:
        if isinstance(piece, embedded.Damaged):
            problems.append(f"{source}: not looked at, {piece.description}")
            continue
        try:
            yield certificate_reading.read_tolerantly(piece, source)
        except FormatError as error:
            problems.append(f"{source}: not looked at, invalid certificate or CSR: {error}")


def _tolerate_missing_directory(directory: str) -> bool:
    """Return whether a directory to search is missing; outside check mode, raise OptionError if it is.

    Check mode allows it, since an earlier task may create the directory.
    """
    if os.path.isabs(directory) and not os.path.lexists(directory):
        predictions.raise_unless_check_mode(OptionError(f"search: {directory!r} {NOT_A_DIRECTORY}; create it first"))
        return True
    return False


def check_directories(paths: Iterable[str], option: str) -> None:
    """Raise OptionError unless every path is the absolute path of a directory."""
    for path in paths:
        if not os.path.isabs(path) or not os.path.isdir(path):
            raise OptionError(f"{option}: {path!r} is not the absolute path of a directory on this host")
