# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Match the rows of an import's list to the files in its directory, and read the listed PKCS#12 files.

Only files below the directory are read. The columns may be mixed up, so a cell is reported only if it is a file name,
or the owner of a file that the row's password has decrypted.

The module key_import reads only the PKCS#12 format, and refuses every other file.
"""

from __future__ import annotations

import hashlib
import os
import re
import unicodedata
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ..._base.errors import (
    FileError,
    FileMissing,
    FormatError,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    WrongPassphrase,
)
from ..._base.formats import csv_tables
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._pki.keys import pem, reference
from ..._pki.usage import certificate_reading, embedded, untrusted_files
from ..._pki.usage.key_evidence import CertificateFacts
from ..key_access.key_bundles import is_keystore
from ..key_access.key_files import read_content
from ..pkcs12 import pkcs12_keys
from . import import_list

_PKCS12_FILE_NAME = re.compile(r"[^,;|\x00-\x1f]{1,300}\.(?:pfx|p12)", re.IGNORECASE)
_ABSOLUTE_PATH = re.compile(r"/|[a-z]:/")


@dataclass(frozen=True)
class ImportSource:
    """A directory of PKCS#12 files to import, and the CSV list of their owners and passwords.

    Attributes:
        root: The directory's real path.
        rows: The rows of the list, by line number.
        file_names: By line number, the path of the row's file relative to the directory; absent if there is no such
            file.
        unlisted: The relative paths of all other files, except the list.
        state: A digest that changes when the list or a listed file does. It covers names, inodes, sizes and
            modification times, not content.
        advice: What is wrong with the list's file. Each step reads it, and only the first reports this.
    """

    root: str
    rows: dict[int, import_list.Row] = field(repr=False)
    file_names: dict[int, str] = field(repr=False)
    unlisted: list[str] = field(repr=False)
    list_path: str
    state: str
    advice: list[Message]

    def get_path(self, line: int) -> str:
        """Return the absolute path of the PKCS#12 file that this line of the import's CSV list names."""
        return os.path.join(self.root, self.file_names[line])

    def format_file_name(self, line: int) -> str:
        """Return the file name in this line of the CSV list for display, or "" if the cell may be a password."""
        if line in self.file_names:
            return untrusted_files.format_path(self.file_names[line])
        cell = self.rows[line].file
        return cell if _PKCS12_FILE_NAME.fullmatch(cell) else ""


@dataclass(frozen=True)
class ListedFile:
    """The content of one listed file. A file with a ``problem`` has no keys, but keeps its readable certificates."""

    line: int
    keys: tuple[PrivateKey, ...] = field(default=(), repr=False)
    certificates: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None


def read_source(path: str, list_path: str, encoding: str | None = None) -> ImportSource:
    """Read the CSV list of PKCS#12 files to import, and match its rows to the files in the directory ``path``.

    Args:
        list_path: An absolute path, or one relative to the directory.
        encoding: That of a list which is not Unicode.

    Raises:
        OptionError: The directory or the list cannot be read.
    """
    if not os.path.isabs(path) or not os.path.isdir(path):
        raise OptionError(f"path: {path!r} is not the absolute path of a directory on this host")
    root = os.path.realpath(path)
    list_path = os.path.realpath(os.path.join(path, list_path))
    rows, advice = import_list.read(list_path, encoding)

    existing_names = sorted(name for name in _walk_files(root) if os.path.join(root, name) != list_path)
    names = _match_rows_to_files(rows, existing_names)
    listed_paths = [os.path.join(root, name) for name in names.values()]

    link_targets = set()
    for listed_path in listed_paths:
        if os.path.islink(listed_path):
            link_targets.add(os.path.relpath(os.path.realpath(listed_path), root))
    unlisted = sorted(set(existing_names) - set(names.values()) - link_targets)

    state = _hash_file_metadata([list_path, *listed_paths])
    rows_by_line = {row.line: row for row in rows}
    return ImportSource(root, rows_by_line, names, unlisted, list_path, state, advice)


def _walk_files(root: str) -> Iterator[str]:
    """Yield the relative paths of all files and symbolic links below a directory, without following links."""

    def raise_option_error(error: OSError) -> None:
        """Raise OptionError for a directory of files to import that cannot be listed."""
        raise OptionError(
            f"path: {untrusted_files.format_path(error.filename)}: {error.strerror}; import as root (become: true)"
        )

    for directory, subdirectories, files in os.walk(root, onerror=raise_option_error):
        links = [name for name in subdirectories if os.path.islink(os.path.join(directory, name))]
        for name in files + links:
            path = os.path.join(directory, name)
            yield path[len(root) :].lstrip("/")


def _match_rows_to_files(rows: list[import_list.Row], existing_names: list[str]) -> dict[int, str]:
    """Return, by line number, the relative path of the file that each CSV row names; omit rows without one match."""
    names_by_normalized: dict[str, list[str]] = {}
    for name in existing_names:
        names_by_normalized.setdefault(_normalize_name(name), []).append(name)

    names_by_line = {}
    for row in rows:
        matching_name = _find_file(row.file, names_by_normalized)
        if matching_name:
            names_by_line[row.line] = matching_name
    return names_by_line


def _normalize_name(name: str) -> str:
    """Normalize the case, Unicode form and separators of a path, to compare names as Windows and macOS do."""
    return unicodedata.normalize("NFC", name).casefold().replace("\\", "/")


def _find_file(cell: str, names_by_normalized: dict[str, list[str]]) -> str | None:
    """Return the one file that a cell of the import's CSV list names, or None if none or several match.

    ``names_by_normalized`` has the existing relative paths by their case-folded form. An absolute path may come from
    another machine, so its longest suffix that names a file is used.
    """
    normalized = _normalize_name(cell)
    segments = [segment for segment in normalized.split("/") if segment not in ("", ".")]
    suffix_count = len(segments) if _ABSOLUTE_PATH.match(normalized) else 1
    for start in range(suffix_count):
        candidates = names_by_normalized.get("/".join(segments[start:]), [])
        if not candidates:
            continue
        exact_matches = [name for name in candidates if cell.replace("\\", "/").endswith(name)]
        matches = exact_matches or candidates
        return matches[0] if len(matches) == 1 else None
    return None


def _hash_file_metadata(paths: Iterable[str]) -> str:
    """Return a digest of the paths, inodes, sizes and modification times of these files."""
    digest = hashlib.sha256()
    for path in paths:
        try:
            status = os.stat(path)
            state: tuple[int | None, ...] = (status.st_ino, status.st_size, status.st_mtime_ns)
        except OSError as error:  # reported when the file is read
            state = (error.errno,)
        digest.update(ascii((path, state)).encode())
    return digest.hexdigest()


def find_unlisted_pkcs12(source: ImportSource) -> list[str]:
    """Return the PKCS#12 files in the import directory that the CSV list omits.

    Unreadable files are skipped here; the search for certificates reports them.
    """
    paths = (os.path.join(source.root, name) for name in source.unlisted)
    names = []
    for path, content in untrusted_files.read_existing_files(paths, safe_files.DEFAULT_LIMIT, []):
        if is_keystore(content):
            names.append(untrusted_files.format_path(os.path.relpath(path, source.root)))
    return names


def read_file(source: ImportSource, line: int) -> ListedFile:
    """Decrypt the PKCS#12 file that this line of the CSV list names. An error is returned as the file's ``problem``."""
    if line not in source.file_names:
        if csv_tables.is_unreadable(source.rows[line].file):
            return ListedFile(line, problem=FileMissing(import_list.explain_unreadable("the file's name")))
        return ListedFile(line, problem=FileMissing("the directory has no file of this name; correct the list"))

    path = source.get_path(line)
    content = b""
    try:
        content = read_content(path)
        bundle = _decrypt_pkcs12(content, source.rows[line])
    except (FileError, KeyUnreadable) as error:
        unencrypted = (piece for piece in embedded.find(content) if isinstance(piece, bytes))
        return ListedFile(line, certificates=_read_certificates(unencrypted, path), problem=error)

    certificates = _read_certificates(bundle.certificates, path)
    try:
        bundle.require_type()
        if len(certificates) < len(bundle.certificates):
            raise KeyUnreadable("a certificate in it is damaged, and may allow signing; export the file again")
        if not reference.is_pkcs12(path):  # with any other name, the key would count as lost once the file is removed
            raise KeyUnreadable("its name does not end in .p12 or .pfx; rename it")
    except KeyUnreadable as error:
        return ListedFile(line, certificates=certificates, problem=error)

    keys = tuple(key for _friendly_name, key in bundle.keys.values())
    return ListedFile(line, keys, certificates)


def _decrypt_pkcs12(content: bytes, row: import_list.Row) -> pkcs12_keys.Bundle:
    """Decrypt a PKCS#12 file with the password in its row of the import's CSV list."""
    if not is_keystore(content):
        raise KeyUnreadable(_explain_other_format(content))
    for password in row.passwords:
        try:
            return pkcs12_keys.read(content, password)
        except WrongPassphrase:
            continue

    if csv_tables.is_unreadable(row.password):
        raise WrongPassphrase(import_list.explain_unreadable("the password"))
    if not row.password:
        raise WrongPassphrase("the file has a password; add it to the list")
    raise WrongPassphrase(
        "the password is wrong, or the file was altered; correct the list. Spreadsheets change passwords that look "
        "like numbers or dates, unless the column is formatted as text"
    )


def _explain_other_format(content: bytes) -> str:
    """Return the error message for a listed file that is not in PKCS#12 format."""
    cause = pem.explain_missing_block(content, "PKCS12")
    if pem.looks_like_pem(content) or "PKCS12-----" in cause:
        cause = "convert a key and its certificate with openssl pkcs12 -export, or remove the row"
    return f"it is not a PKCS#12 file: {cause}"


def _read_certificates(certificates: Iterable[bytes], path: str) -> tuple[CertificateFacts, ...]:
    """Parse the DER certificates of the file at ``path``, skipping malformed ones."""
    readable = []
    for certificate in certificates:
        try:
            readable.append(certificate_reading.read_tolerantly(certificate, untrusted_files.format_path(path)))
        except FormatError:
            continue
    return tuple(readable)
