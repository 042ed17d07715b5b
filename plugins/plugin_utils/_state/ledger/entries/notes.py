# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encode and parse notes: small vault objects of canonical JSON with string members, a format and a creation time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, times
from ...vault import paging
from ...vault.contract import Vault

_PAGE_SIZE = 1000
_KEY_DIGITS = 24


def dump(version: str, **members: str) -> bytes:
    """Encode the keyword arguments as a canonical JSON object, adding ``format`` (``version``) and the current time."""
    return canonical.dumps({"format": version, "created": times.format_time(times.now()), **members})


def load(content: bytes, version: str, members: Iterable[str]) -> dict[str, str] | None:
    """Parse a JSON object with string values, or return None if it is invalid.

    Its field ``format`` must equal ``version``. Its other fields must be ``created`` and those named in ``members``.
    """
    member_types = dict.fromkeys(("created", *members), str)
    try:
        return canonical.load_object(content, version, member_types)
    except FormatError:
        return None


def read(vault: Vault, paths: Iterable[str], version: str, members: Iterable[str]) -> Iterator[dict[str, str]]:
    """Read small JSON objects from these vault paths and yield them, skipping those that are missing or invalid.

    An object's field ``format`` must equal ``version``, and it must have the string fields named in ``members``.
    """
    for _path, content in paging.read_each(vault, paths, _PAGE_SIZE):
        note = load(content, version, members)
        if note:
            yield note


def walk_key_paths(vault: Vault, prefix: str, skipped: Iterable[str]) -> Iterator[str]:
    """Yield the paths of notes whose names begin with a part of a key ID, except those of the ``skipped`` keys."""
    starts = {prefix + key_id[:_KEY_DIGITS] for key_id in skipped}
    return (path for path in paging.walk_paths(vault, prefix) if path[: len(prefix) + _KEY_DIGITS] not in starts)


def hash_host(host: str) -> str:
    """Return the SHA-256 digest of an inventory host name, for use in the names of vault objects."""
    return canonical.hash_bytes(host.encode("utf-8", "surrogatepass"))
