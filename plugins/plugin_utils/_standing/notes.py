# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The form that the notes in this directory share: canonical JSON of texts, with a format and a time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_PAGE = 1000


def dump(version: str, **members: str) -> bytes:
    """A note that is created now."""
    return canonical.dumps({"format": version, "created": times.write_time(times.now()), **members})


def load(content: bytes, version: str, members: Iterable[str]) -> dict[str, str] | None:
    """None for an object that is not such a note."""
    member_types = dict.fromkeys(("created", *members), str)
    try:
        return canonical.load_object(content, version, member_types)
    except FormatError:
        return None


def read(vault: Vault, paths: Iterable[str], version: str, members: Iterable[str]) -> Iterator[dict[str, str]]:
    """The notes among these objects."""
    for _path, content in paging.read_each(vault, paths, _PAGE):
        note = load(content, version, members)
        if note:
            yield note


def hash_host(host: str) -> str:
    """An inventory name in the name of an object."""
    return canonical.hash_bytes(host.encode("utf-8", "surrogatepass"))
