# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option ``match`` of an item, which selects the files that an application writes to a directory.

A pattern selects regular files directly in its directory. It follows no link, and leaves out the files of other items.
"""

from __future__ import annotations

import fnmatch
import os
import posixpath
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from ..._base.algorithms import NONSIGNING
from ..._base.errors import FileError, OptionError
from ..._base.formats import age_locations
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation
from ..._base.remedy_rows import offer
from . import pem

#: The maximum number of names in a directory that one pattern may match.
MAX_MATCHES = 2000

_PUBLIC_LABELS = frozenset(("PUBLIC KEY", "RSA PUBLIC KEY", "CERTIFICATE", "CERTIFICATE REQUEST"))
_WILDCARD = re.compile(r"[*?\[]")


@dataclass
class Listing:
    """The paths that a pattern matches, in the order of their names.

    Attributes:
        others: The links, directories and devices, which are not opened, and the files with only public data.
    """

    files: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class KeyPattern:
    """A directory, and a shell pattern for the names of its key files."""

    directory: str
    names: str

    @classmethod
    def of_item(cls, item: Mapping[str, Any]) -> KeyPattern | None:
        """Return the pattern of an item, or None if it declares one key."""
        if item.get("match") is None:
            return None
        return cls(posixpath.normpath(str(item.get("key"))), str(item["match"]))

    @classmethod
    def parse(cls, text: str) -> KeyPattern:
        """Return the pattern that has this ``text``."""
        directory, names = posixpath.split(text)
        return cls(posixpath.normpath(directory), names)

    @property
    def text(self) -> str:
        """The pattern as a path, for messages."""
        return posixpath.join(self.directory, self.names)

    def covers(self, location: str) -> bool:
        """Return whether a key at this location would be a match."""
        directory, name = posixpath.split(posixpath.normpath(age_locations.get_file(location)))
        return directory == self.directory and fnmatch.fnmatchcase(name, self.names)

    def list_matches(self, declared: Collection[str]) -> Listing:
        """Return what the directory has now, without the ``declared`` keys and their successors and predecessors.

        Raises:
            FileError: The directory cannot be read, or has too many matches. A missing one has none.
        """
        listing = Listing()
        try:
            with os.scandir(self.directory) as entries:
                for entry in entries:
                    if fnmatch.fnmatchcase(entry.name, self.names) and not _is_declared(entry.path, declared):
                        (listing.files if entry.is_file(follow_symlinks=False) else listing.others).append(entry.path)
                        self._require_within_limit(listing)
        except FileNotFoundError:
            return listing
        except OSError as error:
            remedy = offer("with match, key must be a directory that the task's user can read", "correct")
            raise FileError(f"{self.directory}: {error.strerror}; {remedy}") from None
        public_files = set(filter(_has_only_public_data, listing.files))
        return Listing(sorted(set(listing.files) - public_files), sorted([*listing.others, *public_files]))

    def _require_within_limit(self, listing: Listing) -> None:
        if len(listing.files) + len(listing.others) > MAX_MATCHES:
            remedy = offer("Split it into narrower patterns, or move the old keys away", "correct")
            raise FileError(f"{self.text} matches more than {MAX_MATCHES} files, so none was read. {remedy}")


def check(item: Mapping[str, Any]) -> None:
    """Raise OptionError if an item that is to be archived has an invalid pattern."""
    pattern = KeyPattern.of_item(item)
    if pattern is None:
        return
    if not isinstance(item["match"], str) or not pattern.names or "/" in pattern.names:
        raise OptionError("match: it must be one pattern for file names, such as enc-*.pem, without a directory")
    if not posixpath.isabs(pattern.directory):
        raise OptionError("key: with match, it must be the absolute path of a directory")
    if item.get("usage") not in NONSIGNING:
        raise OptionError(f"usage: matches are only archived, so it must be {' or '.join(sorted(NONSIGNING))}")
    if item.get("accept_declared_usage") and _WILDCARD.match(pattern.names):
        raise OptionError(
            "match: with accept_declared_usage it needs a fixed beginning, as in enc-*.pem, because nothing else "
            "distinguishes a signing key without a certificate"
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
