# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the destinations of keys, so that one that cannot take its key blocks no other."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator

from ..._base.errors import KeyopsError, OptionError
from ..._base.fs import file_owners, safe_directories
from ..._base.locations.location import KeyLocation
from ..._pki.keys.key_patterns import KeyPattern
from ..._protocol.key_recovery import KeyItem


def check_options(item: KeyItem) -> None:
    """Raise OptionError if a key has an option that does not apply to its store."""
    capabilities = KeyLocation.of_item(item).capabilities
    applies = {
        "passphrase": capabilities.unlocked_by == "passphrase",
        "owner": capabilities.has_permissions,
        "group": capabilities.has_permissions,
        "format": capabilities.has_permissions,
        "alias": capabilities.has_permissions,
        "profile": capabilities.has_permissions,
        "pin": capabilities.unlocked_by == "pin",
        "extractable": capabilities.wraps_keys,
        "unwrap": capabilities.enforces_key_attributes,
        "certificate_on_token": capabilities.holds_certificates,
    }
    for option, is_applicable in applies.items():
        if item.get(option) and not is_applicable:
            raise OptionError(f"{option}: it does not apply to {item['key']}; leave it out")


def find_missing_pattern_directory(item: KeyItem, encoded_patterns: Iterable[str]) -> str | None:
    """Return the directory of a pattern with a slash that covers this key, if the recovery must create it.

    Writing a key creates only the innermost directory, which for such a pattern is the subdirectory.
    """
    for pattern in map(KeyPattern.parse, encoded_patterns):
        if pattern.subdirectory_names and pattern.covers(item["key"]) and not os.path.lexists(pattern.directory):
            return pattern.directory
    return None


def create_match_directories(item: KeyItem, encoded_patterns: Iterable[str], paths: Iterable[str]) -> None:
    """Create these directories of a key, if they are missing.

    The application writes in the directories of its pattern, so those get the item's owner and group.
    """
    owned: set[str] = set()
    for pattern in map(KeyPattern.parse, encoded_patterns):
        if pattern.covers(item["key"]) and (item.get("owner") or item.get("group")):
            owned.update((pattern.directory, os.path.dirname(os.path.normpath(item["key"]))))
    for path in paths:
        if path in owned:
            uid, gid = file_owners.find_owner_ids(item.get("owner"), item.get("group"))
            file_owners.check_may_chown(uid, gid)
            safe_directories.create_for_owner(path, uid, gid)
        else:
            safe_directories.create_if_missing(path)


def is_match(item: KeyItem, encoded_patterns: Iterable[str]) -> bool:
    """Return whether one of the patterns covers a key."""
    return any(KeyPattern.parse(encoded).covers(item["key"]) for encoded in encoded_patterns)


@contextlib.contextmanager
def refuse_on_error(items: Iterable[KeyItem], refused: dict[str, KeyopsError]) -> Iterator[None]:
    """If the ``with`` block fails, add its error to ``refused`` under the ID of each of these keys, and continue."""
    try:
        yield
    except KeyopsError as error:
        for item in items:
            refused.setdefault(item["key_id"], _name_destination(item, error))


def _name_destination(item: KeyItem, error: KeyopsError) -> KeyopsError:
    """Return an error whose message names the key's file. A store without files names its own locations."""
    path = KeyLocation.of_item(item).file
    if path is None or path in str(error):
        return error
    return type(error)(f"{path}: {error.cause}", error.remedy)
