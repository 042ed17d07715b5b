# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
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
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _predictions
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, embedded, folder_walk
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import (
    AS_ROOT,
    MEND,
    CertificateFacts,
    Obstacle,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.reading import show

MAX_FILES = 20_000
_MAX_PROBLEMS = 100
#: The total time for trying passphrases, since a file's author chooses the cost of an attempt.
_MAX_SECONDS = 20
_IN_CLEAR = (
    "List it in keys with its passphrase, re-export it with unencrypted certificates (openssl pkcs12 -export "
    "-certpbe NONE), or move it to another directory."
)
_FOLDER = "Archive as root (become: true), or move the key to a directory of its own."
#: The message for a search path that is not a directory.
NO_FOLDER = "is not a directory on this host"


@dataclass(frozen=True)
class Findings:
    """The result of a search for certificates.

    Attributes:
        certificates: The certificates and CSRs, for any key.
        not_looked_at: A message for each skipped file or directory, and each limit that was reached.
        obstacles: The skipped items in a key's directory that may be certificates.
        opened: The SHA-256 of encrypted PKCS#12 files whose certificates are included or were evaluated earlier.
        read_folders: The real paths of directories that were searched as strictly as a key's, with nothing unreadable.
    """

    certificates: tuple[CertificateFacts, ...] = ()
    not_looked_at: tuple[str, ...] = ()
    obstacles: tuple[Obstacle, ...] = ()
    opened: frozenset[str] = frozenset()
    read_folders: frozenset[str] = frozenset()


def search(
    directories: Iterable[str],
    own: Iterable[str] = (),
    exported: Iterable[str] = (),
    opened: frozenset[str] = frozenset(),
    max_files: int = MAX_FILES,
    skipped: frozenset[str] = frozenset(),
) -> Findings:
    """Search every regular file in the directories for certificates and CSRs, each directory and file once.

    Args:
        directories: Absolute paths that the user names. They are searched recursively.
        own: The directories of the keys. They are searched first, without their subdirectories.
        exported: The SHA-256 of files that this host exported, which hide nothing. Iterated only if needed.
        opened: The SHA-256 of encrypted PKCS#12 files whose certificates the caller already knows.
        max_files: The limit for all directories together.
        skipped: The paths, with resolved directories, of files that the caller reads itself.

    Raises:
        OptionError: One of ``directories`` is not a directory, or cannot be searched completely.
    """
    existing = []
    for directory in directories:
        if not _comes_later(directory):
            existing.append(directory)
    check_folders(existing, "search")

    def is_skipped(directory: str, name: str) -> bool:
        return os.path.join(directory, name) in skipped

    collector = _Gathering({os.path.realpath(directory) for directory in own}, opened)
    named = {os.path.realpath(directory) for directory in existing}
    limits = folder_walk.Bounds(max_files=max_files, too_many=f"there are more than {max_files} files")
    walk = folder_walk.Walk(limits, lambda head, name: True, every_name=True, excludes=is_skipped if skipped else None)
    for item in walk.run(sorted(collector.own), sorted(named)):
        if isinstance(item, folder_walk.File):
            collector.look_at(item)
        elif isinstance(item, folder_walk.FolderEnd):
            collector.report_left_out(item)
        elif not item.is_folder:
            collector.report([item.text], item.folder, AS_ROOT)
        elif item.folder in named - collector.own:
            raise OptionError(f"search: {item.text}; archive as root (become: true), or narrow the search")
        else:
            collector.report([item.text], item.folder, _FOLDER)

    collector.judge_encrypted(exported)
    return collector.findings()


@dataclass(frozen=True)
class _Encrypted:
    """A PKCS#12 file with encrypted certificates, its SHA-256, and its visible structure (closed_pkcs12.py)."""

    folder: str
    path: str
    digest: str
    outline: Any


class _Gathering:
    """Collects the certificates and problems of one search."""

    def __init__(self, own: Iterable[str], opened: frozenset[str]) -> None:
        self.own = frozenset(own)
        self._known = opened
        self._certificates: list[CertificateFacts] = []
        self._problems: list[str] = []
        self._obstacles: list[Obstacle] = []
        self._encrypted: list[_Encrypted] = []
        self._beside: dict[str, list[bytes]] = {}
        self._seconds = float(_MAX_SECONDS)

    def findings(self) -> Findings:
        """Return the search result, sorted by path where a message may quote the first item."""
        certificates = sorted(self._certificates, key=lambda facts: facts.source)
        problems = list(dict.fromkeys(self._problems))
        obstacles = sorted(dict.fromkeys(self._obstacles), key=lambda obstacle: obstacle.text)
        return Findings(tuple(certificates), _bound(problems), tuple(obstacles))

    def look_at(self, file: folder_walk.File) -> None:
        """Collect the certificates and CSRs in one file, and report its unreadable parts."""
        if file.is_cut and not embedded.may_hold(file.content):
            return  # a large file of another type

        source = show(file.path)
        problems = []
        if file.is_cut:
            problems.append(f"{source}: not looked at completely, it is over 1 MiB")
        pieces = list(self._open(file))
        certificates = list(_read_facts(pieces, source, problems))

        self._certificates += certificates
        in_directory = self._beside.setdefault(file.folder, [])
        in_directory.extend(facts.der for facts in certificates)
        self.report(problems, file.folder, MEND if pieces else None)

    def report_left_out(self, end: folder_walk.FolderEnd) -> None:
        """Report the symbolic links and mount points in a directory that were not followed."""
        if end.links:
            self._problems.append(
                f"{show(end.folder)}: {end.links} symbolic links to other directories were not followed"
            )
        if end.elsewhere:
            self._problems.append(f"{show(end.folder)}: {end.elsewhere} directories on other file systems were skipped")

    def report(self, problems: list[str], directory: str, remedy: str | None) -> None:
        """Record problems. Those with a remedy block archiving if they are in a key's directory."""
        self._problems += problems
        if remedy and directory in self.own:
            for text in problems:
                self._obstacles.append(Obstacle(directory, text, remedy))

    def _open(self, file: folder_walk.File) -> Iterator[bytes | embedded.Damaged]:
        """Yield a file's DER certificates and damaged parts. Set aside PKCS#12 data that cannot be decrypted."""
        for piece in embedded.find(file.content):
            if not isinstance(piece, embedded.Locked):
                yield piece
                continue
            # Imported lazily: few key directories have such a file.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import closed_pkcs12

            digest = hashlib.sha256(file.content).hexdigest()
            if digest in self._known:
                continue
            deadline = time.monotonic() + self._seconds
            certificates = closed_pkcs12.open_by_common_passphrases(piece.content, deadline)
            self._seconds = deadline - time.monotonic()
            yield from certificates
            if not certificates:
                outline = closed_pkcs12.read_outline(piece.content)
                self._encrypted.append(_Encrypted(file.folder, file.path, digest, outline))

    def judge_encrypted(self, exported: Iterable[str]) -> None:
        """Report the encrypted PKCS#12 files that may hide a certificate. Call this after all files are read."""
        if not self._encrypted:
            return
        exported_digests = frozenset(exported)
        for file in self._encrypted:
            if file.digest not in exported_digests and file.outline.has_room(self._beside.get(file.folder, [])):
                text = f"{show(file.path)}: not looked at, the certificates in this PKCS#12 file are encrypted"
                self.report([text], file.folder, _IN_CLEAR)


def _read_facts(
    pieces: Iterable[bytes | embedded.Damaged], source: str, problems: list[str]
) -> Iterator[CertificateFacts]:
    """Parse DER certificates and CSRs, and add a message to ``problems`` for each damaged one."""
    for piece in pieces:
        if isinstance(piece, embedded.Damaged):
            problems.append(f"{source}: not looked at, {piece.what}")
            continue
        try:
            yield certificate_reading.read_tolerantly(piece, source)
        except FormatError as error:
            problems.append(f"{source}: not looked at, invalid certificate or CSR: {error}")


def _bound(problems: list[str]) -> tuple[str, ...]:
    more = len(problems) - _MAX_PROBLEMS
    if more <= 0:
        return tuple(problems)
    return (*problems[:_MAX_PROBLEMS], f"and {more} more were not looked at")


def _comes_later(directory: str) -> bool:
    """Return whether a directory is missing. Only check mode allows that, since an earlier task may create it."""
    if os.path.isabs(directory) and not os.path.lexists(directory):
        _predictions.presume(OptionError(f"search: {directory!r} {NO_FOLDER}; create it first"))
        return True
    return False


def check_folders(paths: Iterable[str], option: str) -> None:
    """Raise OptionError unless every path is the absolute path of a directory."""
    for path in paths:
        if not os.path.isabs(path) or not os.path.isdir(path):
            raise OptionError(f"{option}: {path!r} is not the absolute path of a directory on this host")
