# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the identities of an age identity file (docs/formats.md, "age identities").

``PATH#age`` refers to the file's first identity, which is the one in use. ``PATH#age-<16 digits of its key ID>`` is the
location of one identity, on whichever line it is. Neither reveals a recipient.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

FIRST = "#age"
_SUFFIX = re.compile(r"#age(-[0-9a-f]{16})?\Z")


def is_identity(key: str) -> bool:
    """Return whether a key reference has one of the two forms."""
    return _SUFFIX.search(key) is not None


def get_file(key: str) -> str:
    """Return the path of an identity's file; any other key reference is returned unchanged."""
    return _SUFFIX.sub("", key)


def locate(key: str, key_id: str) -> str:
    """Return the location of an identity in the file to which ``key`` refers."""
    return f"{get_file(key)}{FIRST}-{key_id[:16]}"


def get_reference(item: Mapping[str, object]) -> str:
    """Return the reference by which an item's key is read."""
    key = str(item["key"])
    return key + FIRST if item.get("format") == "age" and not is_identity(key) else key


def select(key_ids: Mapping[str, str], paths: Collection[str]) -> dict[str, str]:
    """Return those of the key IDs, by location, that are identities in these files."""
    return {key: key_id for key, key_id in key_ids.items() if is_identity(key) and get_file(key) in paths}
