# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option ``match`` of an item, which selects the files that an application writes to a directory.

A pattern selects regular files directly in its directory or, if it has a slash, one level below. It selects nothing
through a link, and leaves out the files of other items.
"""

from __future__ import annotations

import fnmatch
import os
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from ..._base.algorithms import NONSIGNING
from ..._base.errors import FileError, OptionError
from ..._base.formats import age_locations
from ..._base.formats.names import escape_bytes, escape_controls
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation
from ..._base.remedies import offer
from . import pem

#: The maximum number of names that one pattern may match.
MAX_MATCHES = 2000

_PUBLIC_LABELS = frozenset(("PUBLIC KEY", "RSA PUBLIC KEY", "CERTIFICATE", "CERTIFICATE REQUEST"))
_WILDCARD = re.compile(r"[*?\[]")
#: A line break, or a byte that is not UTF-8. No key location has one.
_INVALID_IN_LOCATION = re.compile("[\n\ud800-\udfff]")
#: Separates the directory from the pattern in ``KeyPattern.encode``. The role recovery writes it too.
_SEPARATOR = "/./"


@dataclass
class Listing:
    """The paths that a pattern matches, in the order of their names.

    Attributes:
        others: The links, directories and devices, which are not opened, and the files with only public data.
        errors: By printable path, why a file cannot be used or a subdirectory cannot be listed.
    """

    files: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    errors: dict[str, FileError] = field(default_factory=dict)


@dataclass(frozen=True)
class KeyPattern:
    """A directory, and a shell pattern for its key files: ``FILE`` or ``SUBDIRECTORY/FILE``."""

    directory: str
    names: str

    @classmethod
    def of_item(cls, item: Mapping[str, Any]) -> KeyPattern | None:
        """Return the pattern of an item, or None if it declares one key."""
        if item.get("match") is None:
            return None
        return cls(posixpath.normpath(str(item.get("key"))), str(item["match"]))

    @classmethod
    def parse(cls, encoded: str) -> KeyPattern:
        """Return the pattern for a result of ``encode``, or for a path whose last part is the pattern."""
        directory, _separator, names = encoded.rpartition(_SEPARATOR if _SEPARATOR in encoded else "/")
        return cls(posixpath.normpath(directory or "/"), names)

    def encode(self) -> str:
        """Return the pattern as one string. Unlike ``text``, it shows where the literal directory ends."""
        return f"{self.directory}{_SEPARATOR}{self.names}"

    @property
    def subdirectory_names(self) -> str:
        """The pattern for the subdirectories; empty if the files are directly in the directory."""
        return self.names.rpartition("/")[0]

    @property
    def file_names(self) -> str:
        """The pattern for the files' own names."""
        return self.names.rpartition("/")[2]

    @property
    def text(self) -> str:
        """The pattern as a path, for messages."""
        return posixpath.join(self.directory, self.names)

    def covers(self, location: str) -> bool:
        """Return whether a key at this location would be a match."""
        directory, name = posixpath.split(posixpath.normpath(age_locations.get_file(location)))
        if self.subdirectory_names:
            directory, subdirectory = posixpath.split(directory)
            if not subdirectory or not fnmatch.fnmatchcase(subdirectory, self.subdirectory_names):
                return False
        return directory == self.directory and fnmatch.fnmatchcase(name, self.file_names)

    def list_matches(self, declared: Collection[str]) -> Listing:
        """Return what the directory has now, without the ``declared`` keys and their successors and predecessors.

        Raises:
            FileError: The directory cannot be read, or has too many matches. A missing one has none.
        """
        listing = Listing()
        if self.subdirectory_names:
            self._add_subdirectories(listing, declared)
        else:
            self._add_entries(listing, _scan(self.directory, self.file_names), declared)
        public_files = set(filter(_has_only_public_data, listing.files))
        others = sorted(map(_escape_invalid, [*listing.others, *public_files]))

        files = []
        for path in sorted(set(listing.files) - public_files):
            if _INVALID_IN_LOCATION.search(path):
                printable = _escape_invalid(path)
                cause = f"{printable}: this path is not UTF-8, or has a line break"
                listing.errors[printable] = FileError(cause, offer("rename it", "correct"))
            else:
                files.append(path)
        return Listing(files, others, listing.errors)

    def list_subdirectories(self) -> list[str]:
        """Return the subdirectories in which the pattern selects files, without links.

        Raises:
            FileError: The directory cannot be read.
        """
        if not self.subdirectory_names:
            return []
        entries = _scan(self.directory, self.subdirectory_names)
        return sorted(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))

    def suggest_deeper(self, listing: Listing) -> str | None:
        """Return an example of a pattern with a slash, if this one has none and may have missed keys for that."""
        if self.subdirectory_names:
            return None
        if any(os.path.isdir(path) and not os.path.islink(path) for path in listing.others):
            return f"{self.names}/enc.pem"
        if listing.files:
            return None
        deeper = KeyPattern(self.directory, f"*/{self.names}")
        readable = [path for path in deeper.list_subdirectories() if os.access(path, os.R_OK)]
        has_matches = any(any(_scan(path, self.names)) for path in readable)
        return deeper.names if has_matches else None

    def list_unreached(self, listing: Listing, handled: Collection[str]) -> list[str]:
        """Return the key files that this pattern misses because they are behind a link, or one level deeper.

        Args:
            handled: The real paths of the files that the host's items declare or match.
        """
        paths = []
        for path in listing.others:
            if not os.path.isdir(path):
                paths.append(path)
            elif not self.subdirectory_names:
                paths += filter(_has_private_pem, _list_readable(path, "*"))
            elif not self.covers(path):  # a link in place of a subdirectory
                paths += _list_readable(path, self.file_names)
        if not listing.files and not self.subdirectory_names:
            for subdirectory in KeyPattern(self.directory, f"*/{self.names}").list_subdirectories():
                paths += _list_readable(subdirectory, self.names)
        unhandled = {path for path in paths if os.path.isfile(path) and os.path.realpath(path) not in handled}
        return sorted(_escape_invalid(path) for path in unhandled if not _has_only_public_data(os.path.realpath(path)))

    def _add_subdirectories(self, listing: Listing, declared: Collection[str]) -> None:
        """Add the matches in each matching subdirectory. One that cannot be read affects no other."""
        for entry in _scan(self.directory, self.subdirectory_names):
            if entry.is_symlink() and os.path.isdir(entry.path):
                listing.others.append(entry.path)
                self._require_within_limit(listing)
            elif entry.is_dir(follow_symlinks=False):
                try:
                    entries = list(_scan(entry.path, self.file_names))
                except FileError as error:
                    listing.errors[_escape_invalid(entry.path)] = error
                    continue
                self._add_entries(listing, entries, declared)

    def _add_entries(self, listing: Listing, entries: Iterable[os.DirEntry[str]], declared: Collection[str]) -> None:
        for entry in entries:
            if not _is_declared(entry.path, declared):
                (listing.files if entry.is_file(follow_symlinks=False) else listing.others).append(entry.path)
                self._require_within_limit(listing)

    def _require_within_limit(self, listing: Listing) -> None:
        if len(listing.files) + len(listing.others) > MAX_MATCHES:
            remedy = offer("Split it into narrower patterns, or move the old keys away", "correct")
            raise FileError(f"{self.text} matches more than {MAX_MATCHES} files, so none was read", remedy)


def check(item: Mapping[str, Any]) -> None:
    """Raise OptionError if an item that is to be archived has an invalid pattern."""
    pattern = KeyPattern.of_item(item)
    if pattern is None:
        return
    parts = pattern.names.split("/")
    if not isinstance(item["match"], str) or len(parts) > 2 or any(part in ("", ".", "..") for part in parts):
        raise OptionError(
            "match: it must be one pattern for file names, such as enc-*.pem, with at most one level of "
            "subdirectories, such as key-*/enc.pem"
        )
    if not posixpath.isabs(pattern.directory):
        raise OptionError("key: with match, it must be the absolute path of a directory")
    if item.get("usage") not in NONSIGNING:
        raise OptionError(f"usage: matches are only archived, so it must be {' or '.join(sorted(NONSIGNING))}")
    if item.get("accept_declared_usage") and _WILDCARD.match(pattern.file_names):
        raise OptionError(
            "match: with accept_declared_usage the file's name needs a fixed beginning, as in enc-*.pem, because "
            "nothing else distinguishes a signing key without a certificate"
        )


def list_patterns(items: Iterable[Mapping[str, Any]]) -> list[KeyPattern]:
    """Return the patterns of those items that have one."""
    return [pattern for pattern in map(KeyPattern.of_item, items) if pattern]


def find_item(location: str, items: Iterable[Mapping[str, Any]]) -> dict[str, Any] | None:
    """Return the first item whose pattern covers a location, as an item for that one key; or None."""
    for item in items:
        pattern = KeyPattern.of_item(item)
        if pattern and pattern.covers(location):
            return build_item(location, item)
    return None


def build_item(location: str, pattern_item: Mapping[str, Any]) -> dict[str, Any]:
    """Return the item for one match of a pattern's item."""
    options = {name: value for name, value in pattern_item.items() if name != "match"}
    return {**options, "key": location}


def _scan(directory: str, names: str) -> Iterator[os.DirEntry[str]]:
    """Yield the entries with matching names. A missing directory has none, and an unreadable one raises FileError."""
    try:
        with os.scandir(directory) as entries:
            yield from (entry for entry in entries if fnmatch.fnmatchcase(entry.name, names))
    except FileNotFoundError:
        return
    except OSError as error:
        remedy = offer("with match, give a directory that the task's user can read", "correct")
        raise FileError(f"{_escape_invalid(directory)}: {error.strerror}", remedy) from None


def _list_readable(directory: str, names: str) -> list[str]:
    """Return the paths with matching names in a directory that no pattern selects; none if it cannot be read."""
    return [entry.path for entry in _scan(directory, names)] if os.access(directory, os.R_OK) else []


def _has_private_pem(path: str) -> bool:
    """Return whether a path is a readable regular file with a private key in PEM."""
    try:
        return os.path.isfile(path) and b"PRIVATE KEY-----" in safe_files.read_file(path)
    except FileError:  # nothing suggests that it is a key
        return False


def _escape_invalid(path: str) -> str:
    """Return a path as it is or, if it is no valid key location, in a printable form."""
    return escape_controls(escape_bytes(path)) if _INVALID_IN_LOCATION.search(path) else path


def _is_declared(path: str, declared: Collection[str]) -> bool:
    return path in declared or KeyLocation.parse(path).without_rotation_suffix in declared


def _has_only_public_data(path: str) -> bool:
    """Return whether a file has complete public keys, certificates or CSRs in PEM, and no other block."""
    try:
        content = safe_files.read_file(path)
    except FileError:  # reading it as a key reports the cause
        return False
    blocks = list(pem.split(content))
    return bool(blocks) and all(block.is_complete and block.label in _PUBLIC_LABELS for block in blocks)
