# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask OpenBao for the name, version and deletion state of all objects, in a few requests (ADR 0051).

- The prefixes are read in the reverse of the order in which objects appear. If a scan has a record, it therefore also
  has the sealed key, the shares and the bans that were written before the record.
- No reply may exceed the client's limit, and the server's own scan of a large directory takes quadratic time. So a
  directory without subdirectories is listed in pages, and the largest prefixes are read by subdirectory.
- A prefix counts only if all its parts have arrived. The caller asks the server about any other prefix as usual, and
  that reports whatever has prevented the scan.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .....module_utils._base.formats import paths
from ..contract import Paths
from . import server_expiry
from .server import Server
from .server_listing import UNREACHABLE_LIMIT, is_object_prefix

#: The names in one page of a directory. A reply has about 530 bytes for each.
_PAGE_SIZE = 50_000
#: The prefixes that have few but large subdirectories: one for each agent, or for each kind of note.
_READ_BY_SUBDIRECTORY = (paths.SHARES, paths.LAYERED_SHARES, paths.SIGNING)


@dataclass(frozen=True, slots=True)
class ObjectState:
    """What the server's metadata says about one path.

    Attributes:
        exists: Whether the first version, which is the object, is neither deleted nor destroyed.
        version: Identifies the latest version, which a read returns. It is None if that version cannot be read.
        is_overwritten: Whether there is a later version than the first.
    """

    exists: bool
    version: str | None
    is_overwritten: bool = False


_MISSING = ObjectState(exists=False, version=None)
#: By name, the state of each entry of a directory. It is None for a subdirectory, and if the server has not told it.
_Directory = dict[str, ObjectState | None]


class _ScanFailed(Exception):
    """The server has refused a request of the scan, or has not answered it completely."""


class Scan:
    """The state of all objects below the prefixes that the credential may scan."""

    def __init__(self) -> None:
        self._prefixes: set[str] = set()
        self._directories: dict[str, _Directory] = {}

    def add_prefix(self, prefix: str, states: Mapping[str, ObjectState | None]) -> None:
        """Add a top-level prefix, with the states of all entries below it by their full paths."""
        self._prefixes.add(prefix)
        for path, state in states.items():
            *parents, name = path.split("/")
            directory = ""
            for parent in parents:
                self._directories.setdefault(directory, {})[f"{parent}/"] = None
                directory += f"{parent}/"
            if name:
                self._directories.setdefault(directory, {})[name] = state

    def list_names(self, prefix: str) -> Paths | None:
        """Return the names directly below a prefix, or None if the server must be asked.

        That is so for the locations, which an auditor may scan but not list. A scan must not change what it reports.
        """
        if not self._covers(prefix) or prefix.startswith(paths.LOCATIONS):
            return None
        return list(self._directories.get(prefix, ()))

    def find(self, path: str) -> ObjectState | None:
        """Return the state of an object, or None if the server must be asked.

        That is so for every event that the scan lacks. Another run may have written the event since, and have told
        this controller about it. The scan's answer would then look like a rollback.
        """
        if not self._covers(path):
            return None
        parent, _slash, name = path.rpartition("/")
        directory = self._directories.get(f"{parent}/", {})
        if name in directory:
            return directory[name]
        return None if path.startswith(paths.EVENTS) else _MISSING

    def _covers(self, path: str) -> bool:
        top_level = path.partition("/")[0]
        return f"{top_level}/" in self._prefixes


def read_scan(server: Server) -> Scan:
    """Scan every prefix that the server and the credential allow."""
    scan = Scan()
    if not server.get_product().supports_scan:
        return scan

    for name in reversed(paths.PREFIXES):
        prefix = f"{name}/"
        try:
            scan.add_prefix(prefix, _read_directory(server, prefix))
        except _ScanFailed:
            if prefix == paths.EVENTS:
                break  # A credential that may scan anything may scan the log. Scans are optional.
    return scan


def identify_version(number: object, metadata: Mapping[str, Any]) -> str | None:
    """Return a text that identifies one version of a secret, or None if the metadata lacks the time of its creation.

    The number alone would not do: after a restored snapshot, a path can get another first version.
    """
    created = metadata.get("created_time")
    return f"{number} {created}" if created else None


def is_readable(version: object) -> bool:
    """Return whether the metadata of one version of a secret shows that it is neither deleted nor destroyed."""
    if not version or not isinstance(version, Mapping):
        return False
    return not version.get("destroyed") and not server_expiry.has_passed(version.get("deletion_time"))


def is_overwritten(versions: Mapping[str, object]) -> bool:
    """Return whether a secret's versions, by number, show a write by another program. This one writes only once."""
    return any(number != "1" for number in versions)


def _read_directory(server: Server, prefix: str) -> _Directory:
    """Return the state of everything below a prefix, by full path."""
    states = _list_in_pages(server, prefix)
    subdirectories = [path for path in states if is_object_prefix(path)]
    if not subdirectories:
        return states
    if prefix not in _READ_BY_SUBDIRECTORY:
        return _request_states(server, prefix, {"scan": "true", "limit": UNREACHABLE_LIMIT})

    for subdirectory in subdirectories:
        states.update(_read_directory(server, subdirectory))
    return states


def _list_in_pages(server: Server, prefix: str) -> _Directory:
    """Return the state of the entries directly below a prefix, by full path."""
    states: _Directory = {}
    after = ""
    while True:
        page = _request_states(server, prefix, {"list": "true", "limit": _PAGE_SIZE, "after": after})
        states.update(page)
        if len(page) < _PAGE_SIZE:
            return states
        last_name = max(page).removeprefix(prefix)
        if last_name <= after:
            raise _ScanFailed  # Something between here and the server ignores the query.
        after = last_name


def _request_states(server: Server, prefix: str, query: Mapping[str, object]) -> _Directory:
    """Send one request for names with their metadata, and return the states by full path."""
    response = server.request_once(f"{server.options.mount}/detailed-metadata/{prefix}", query)
    if response.status == 404 and response.body.get("errors") == []:
        return {}
    data = response.body.get("data")
    if response.status != 200 or not isinstance(data, Mapping):
        raise _ScanFailed
    if not data:
        return {}

    names = data.get("keys")
    metadata_by_name = data.get("key_info")
    if not isinstance(names, list) or not isinstance(metadata_by_name, Mapping):
        raise _ScanFailed

    states: _Directory = {}
    for name in map(str, names):
        is_directory = name.endswith("/")
        states[prefix + name] = None if is_directory else _parse_state(metadata_by_name.get(name))
    return states


def _parse_state(metadata: object) -> ObjectState | None:
    """Return the state that a secret's metadata describes, or None if the metadata is incomplete."""
    if not isinstance(metadata, Mapping):
        return None
    versions = metadata.get("versions")
    number = metadata.get("current_version")
    if not isinstance(versions, Mapping) or str(number) not in versions:
        return None

    exists = is_readable(versions.get("1"))
    latest = versions[str(number)]
    if not is_readable(latest):
        return ObjectState(exists, None, is_overwritten(versions))
    version = identify_version(number, latest)
    return ObjectState(exists, version, is_overwritten(versions)) if version else None
