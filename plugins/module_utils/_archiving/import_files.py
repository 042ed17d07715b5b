# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files of an import: which of the directory's files each row of the list means, and what a listed file holds.

Only files below the directory are read. Nothing of a row is repeated unless it is a file's name, or the owner of a file
that its password has decrypted: the columns may be mixed up.
"""

from __future__ import annotations

import hashlib
import os
import re
import unicodedata
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving import import_list
from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import pkcs12_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FileMissing,
    FormatError,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_bundles import is_keystore
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_content
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, embedded, reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

_FILE_NAME = re.compile(r"[^,;|\x00-\x1f]{1,300}\.(?:pfx|p12)", re.IGNORECASE)
_ABSOLUTE = re.compile(r"/|[a-z]:/")


@dataclass(frozen=True)
class Archive:
    """A directory and its list.

    Attributes:
        root: the directory's real path.
        rows: by line.
        names: for each line, its file's path relative to the directory; absent if there is no such file.
        unlisted: the relative paths of all other files, except the list.
        state: changes when a file or the list does. It is made of names, sizes and times, not of content.
    """

    root: str
    rows: dict[int, import_list.Row] = field(repr=False)
    names: dict[int, str] = field(repr=False)
    unlisted: list[str] = field(repr=False)
    list_path: str
    state: str
    warnings: list[str]

    def locate(self, line: int) -> str:
        """The absolute path of a row's file."""
        return os.path.join(self.root, self.names[line])

    def show(self, line: int) -> str:
        """The name of a row's file for the report; empty if the cell may be something else."""
        if line in self.names:
            return reading.show(self.names[line])
        cell = self.rows[line].file
        return cell if _FILE_NAME.fullmatch(cell) else ""


@dataclass(frozen=True)
class ListedFile:
    """What one row's file holds. With a ``problem`` it has no keys, but what certificates could be read."""

    line: int
    keys: tuple[PrivateKey, ...] = field(default=(), repr=False)
    certificates: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None


def read_archive(path: str, list_path: str) -> Archive:
    """The directory with its list, whose path may be relative to it; raises OptionError."""
    if not os.path.isabs(path) or not os.path.isdir(path):
        raise OptionError(f"path: {path!r} is not the absolute path of a directory on this host")
    root = os.path.realpath(path)
    list_path = os.path.realpath(os.path.join(path, list_path))
    rows, warnings = import_list.read(list_path)

    existing_names = sorted(name for name in _walk(root) if os.path.join(root, name) != list_path)
    names = _match_rows_to_files(rows, existing_names)
    listed_paths = [os.path.join(root, name) for name in names.values()]

    link_targets = set()
    for listed_path in listed_paths:
        if os.path.islink(listed_path):
            link_targets.add(os.path.relpath(os.path.realpath(listed_path), root))
    unlisted = sorted(set(existing_names) - set(names.values()) - link_targets)

    state = _digest_state([list_path, *listed_paths])
    rows_by_line = {row.line: row for row in rows}
    return Archive(root, rows_by_line, names, unlisted, list_path, state, warnings)


def _walk(root: str) -> Iterator[str]:

    def raise_option_error(error: OSError) -> None:
        raise OptionError(f"path: {reading.show(error.filename)}: {error.strerror}; import as root (become: true)")

    for directory, subdirectories, files in os.walk(root, onerror=raise_option_error):
        links = [name for name in subdirectories if os.path.islink(os.path.join(directory, name))]
        for name in files + links:
            path = os.path.join(directory, name)
            yield path[len(root) :].lstrip("/")


def _match_rows_to_files(rows: list[import_list.Row], existing_names: list[str]) -> dict[int, str]:
    """Return the relative path of each row's file by line number, omitting rows that match no single file."""
    names_by_normalized: dict[str, list[str]] = {}
    for name in existing_names:
        names_by_normalized.setdefault(_fold(name), []).append(name)

    names_by_line = {}
    for row in rows:
        matching_name = _find_file(row.file, names_by_normalized)
        if matching_name:
            names_by_line[row.line] = matching_name
    return names_by_line


def _fold(name: str) -> str:
    """As Windows and macOS compare names."""
    return unicodedata.normalize("NFC", name).casefold().replace("\\", "/")


def _find_file(cell: str, names_by_normalized: dict[str, list[str]]) -> str | None:
    """The one file that a cell names. An absolute path may be that of another machine, so its end is compared."""
    normalized = _fold(cell)
    segments = [segment for segment in normalized.split("/") if segment not in ("", ".")]
    suffix_count = len(segments) if _ABSOLUTE.match(normalized) else 1
    for start in range(suffix_count):
        candidates = names_by_normalized.get("/".join(segments[start:]), [])
        if not candidates:
            continue
        exact_matches = [name for name in candidates if cell.replace("\\", "/").endswith(name)]
        matches = exact_matches or candidates
        return matches[0] if len(matches) == 1 else None
    return None


def _digest_state(paths: Iterable[str]) -> str:
    digest = hashlib.sha256()
    for path in paths:
        try:
            status = os.stat(path)
            state: tuple[int | None, ...] = (status.st_ino, status.st_size, status.st_mtime_ns)
        except OSError as error:  # reported when the file is read
            state = (error.errno,)
        digest.update(ascii((path, state)).encode())
    return digest.hexdigest()


def find_unlisted_pkcs12(source: Archive) -> list[str]:
    """The PKCS#12 files that no row names. Other readers report the files that cannot be read here."""
    paths = (os.path.join(source.root, name) for name in source.unlisted)
    names = []
    for path, content in reading.read_present(paths, safe_files.DEFAULT_LIMIT, []):
        if is_keystore(content):
            names.append(reading.show(os.path.relpath(path, source.root)))
    return names


def read_file(source: Archive, line: int) -> ListedFile:
    """What a row's file holds; whatever is wrong with it is its ``problem``."""
    if line not in source.names:
        return ListedFile(line, problem=FileMissing("the directory has no file of this name; correct the list"))

    path = source.locate(line)
    content = b""
    try:
        content = read_content(path)
        bundle = _decrypt(content, source.rows[line])
    except (FileError, KeyUnreadable) as error:
        unencrypted = (piece for piece in embedded.find(content) if isinstance(piece, bytes))
        return ListedFile(line, certificates=_read_certificates(unencrypted, path), problem=error)

    certificates = _read_certificates(bundle.certificates, path)
    try:
        bundle.require_type()
        if len(certificates) < len(bundle.certificates):
            raise KeyUnreadable("a certificate in it is damaged, and may allow signing; export the file again")
        if not reference.is_stored(path):  # with any other name, the key would count as lost once the file is removed
            raise KeyUnreadable("its name does not end in .p12 or .pfx; rename it")
    except KeyUnreadable as error:
        return ListedFile(line, certificates=certificates, problem=error)

    keys = tuple(key for _friendly_name, key in bundle.keys.values())
    return ListedFile(line, keys, certificates)


def _decrypt(content: bytes, row: import_list.Row) -> pkcs12_keys.Bundle:
    if not is_keystore(content):
        raise KeyUnreadable(_explain_other_format(content))
    for password in row.passwords:
        try:
            return pkcs12_keys.read(content, password)
        except WrongPassphrase:
            continue

    if not row.password:
        raise WrongPassphrase("the file has a password; add it to the list")
    raise WrongPassphrase(
        "the password is wrong, or the file was altered; correct the list. Spreadsheets change passwords that look "
        "like numbers or dates, unless the column is formatted as text"
    )


def _explain_other_format(content: bytes) -> str:
    cause = pem.explain_none(content, "PKCS12")
    if pem.looks_like_pem(content) or "PKCS12-----" in cause:
        cause = "convert a key and its certificate with openssl pkcs12 -export, or remove the row"
    return f"it is not a PKCS#12 file: {cause}"


def _read_certificates(certificates: Iterable[bytes], path: str) -> tuple[CertificateFacts, ...]:
    """Those that can be read."""
    readable = []
    for certificate in certificates:
        try:
            readable.append(certificate_reading.read_tolerantly(certificate, reading.show(path)))
        except FormatError:
            continue
    return tuple(readable)
