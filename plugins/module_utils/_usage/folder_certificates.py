# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Finds certificates and requests in the folders of keys, and in folders that the user names.

Bounded in files, in bytes per file and in time for encrypted ones. Every file is read, and links to files are followed,
since a certificate is public and certbot and its like lay it elsewhere. Whatever a bound or a link kept from being
looked at is reported.

What may be a certificate in a key's own folder and cannot be looked at is an obstacle to archiving, because it is the
cheapest way to hide one (embedded.py says what may be). A folder that the user asks for must be one, and be looked at
to its end."""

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
#: For trying passphrases on all encrypted files; whoever wrote one decides what a try costs.
_MAX_SECONDS = 20
_IN_CLEAR = (
    "List it in keys with its passphrase, re-export it with unencrypted certificates (openssl pkcs12 -export "
    "-certpbe NONE), or move it to another directory."
)
_FOLDER = "Archive as root (become: true), or move the key to a directory of its own."
#: What is reported of a path that was to be searched.
NO_FOLDER = "is not a directory on this host"


@dataclass(frozen=True)
class Findings:
    """What is in the folders.

    Attributes:
        certificates: certificates and requests, for whatever key.
        not_looked_at: one sentence per file, folder or bound that stood in the way.
        obstacles: of these, what may be a certificate in an own folder.
        opened: SHA-256 of encrypted PKCS#12 files whose certificates are among these, or were judged before.
        read_folders: real paths of folders that were looked at as hard as own ones and had no obstacle.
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
    """Look into every regular file of the folders, each folder and file once.

    Args:
        folders: absolute paths that the user names; folders below them are looked at, too.
        own: folders in which the keys in question lie; they come first, and nothing below them is entered.
        exported: SHA-256 of files that were written here and hide nothing; asked for when there is need.
        opened: as in ``Findings``.
        max_files: over all folders.
        skipped: paths, in real folders, of files that the caller reads itself.

    Raises:
        OptionError: one of ``folders`` is none, or cannot be looked at to its end: what was asked for is an error.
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
    """A PKCS#12 file with encrypted certificates; ``digest`` is the file's SHA-256, ``outline`` closed_pkcs12's."""

    folder: str
    path: str
    digest: str
    outline: Any


class _Gathering:
    """What a search has come to so far."""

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
        """Everything, sorted by path where a message may name the first."""
        certificates = sorted(self._certificates, key=lambda facts: facts.source)
        problems = list(dict.fromkeys(self._problems))
        obstacles = sorted(dict.fromkeys(self._obstacles), key=lambda obstacle: obstacle.text)
        return Findings(tuple(certificates), _bound(problems), tuple(obstacles))

    def look_at(self, file: folder_walk.File) -> None:
        """Search the content of one file."""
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
        """What a walk leaves out by rule."""
        if end.links:
            self._problems.append(
                f"{show(end.folder)}: {end.links} symbolic links to other directories were not followed"
            )
        if end.elsewhere:
            self._problems.append(f"{show(end.folder)}: {end.elsewhere} directories on other file systems were skipped")

    def report(self, problems: list[str], directory: str, remedy: str | None) -> None:
        """Keep the sentences; with a remedy each is an obstacle, where a key in question lies in the folder."""
        self._problems += problems
        if remedy and directory in self.own:
            for text in problems:
                self._obstacles.append(Obstacle(directory, text, remedy))

    def _open(self, file: folder_walk.File) -> Iterator[bytes | embedded.Damaged]:
        """The pieces of a file; what stays encrypted is kept for when all files are known."""
        for piece in embedded.find(file.content):
            if not isinstance(piece, embedded.Locked):
                yield piece
                continue
            # Not at the top: few folders with keys have such a file.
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
        """Report the PKCS#12 files in which a certificate may hide."""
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
    """Whether an earlier task makes the folder, as far as a check run can tell."""
    if os.path.isabs(directory) and not os.path.lexists(directory):
        _predictions.presume(OptionError(f"search: {directory!r} {NO_FOLDER}; create it first"))
        return True
    return False


def check_folders(paths: Iterable[str], option: str) -> None:
    """Raise OptionError unless these are absolute paths of folders."""
    for path in paths:
        if not os.path.isabs(path) or not os.path.isdir(path):
            raise OptionError(f"{option}: {path!r} is not the absolute path of a directory on this host")
