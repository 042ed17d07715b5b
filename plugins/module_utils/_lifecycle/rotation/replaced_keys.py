# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the keys that rotations on this host have replaced, in ``<state directory>/replaced/<32 hex digits>.json``.

- Any file can be named like a predecessor. Only a key that is recorded here, by its full key ID, is a predecessor
  whose retention period can expire.
- The time of the replacement is recorded too, on the host's clock and on the controller's. The file's own timestamps do
  not show it: changing the mode updates them.

An entry is written before the first file is renamed. A later rotation drops it if its key no longer exists. A missing
entry keeps a key, and never destroys one.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical, clocks, times
from ..._base.formats.canonical import check_digest
from ..._base.fs import safe_files
from . import state_files

_FORMAT = "keyops-replaced/1"
_FIELDS = {"key": str, "replaced": list}
_ENTRY_FIELDS = {"key_id": str, "since": str, "controller_since": str}


@dataclass(frozen=True)
class Replacement:
    """When a rotation replaced a key, in UTC, on the clocks of the host and of the controller."""

    on_host: str
    on_controller: str


def read(state_dir: str, path: str) -> dict[str, Replacement]:
    """Return, by key ID, when a rotation replaced each earlier key at this path.

    The files of all spellings of the location count. An entry of another token with the same label does no harm, since
    it names a key that this one lacks.

    Raises:
        StateError: A state file is damaged.
    """
    replacements = {}
    for spelling in _list_spellings(state_dir, path):
        replacements.update(_read_file(state_dir, spelling))
    return replacements


def _list_spellings(state_dir: str, path: str) -> list[str]:
    return [*state_files.list_other_spellings(os.path.join(state_dir, "replaced"), path), path]


def _read_file(state_dir: str, path: str) -> dict[str, Replacement]:
    state_path = get_state_file_path(state_dir, path)
    state_file = safe_files.read_existing(state_path)
    if state_file is None:
        return {}
    try:
        value = canonical.load_object(state_file.content, _FORMAT, _FIELDS)
        if value["key"] != path:
            raise FormatError("it belongs to another key")
        return dict(map(_parse_entry, value["replaced"]))
    except FormatError as error:
        raise StateError(
            f"{state_path} is damaged ({error}): remove it and run again; old keys that it names are kept until you "
            "remove them"
        ) from error


def _parse_entry(entry: Any) -> tuple[str, Replacement]:
    """Return the key ID and the times of a stored entry, or raise FormatError."""
    if isinstance(entry, dict):
        entry = {"controller_since": entry.get("since"), **entry}
    canonical.check_fields(entry, _ENTRY_FIELDS, "a replaced key")
    times.parse(entry["since"])
    times.parse(entry["controller_since"])
    return check_digest(entry["key_id"]), Replacement(entry["since"], entry["controller_since"])


def add(state_dir: str, path: str, key_id: str, present: Collection[str], controller_time: str | None = None) -> None:
    """Record in a state file that a rotation replaces the key ``key_id`` now, and forget old keys that are gone.

    Args:
        path: The key's location.
        present: The first 16 digits of the IDs of the previously replaced keys that still exist.
        controller_time: The time on the controller's clock, if a controller takes part.
    """
    replacements = {}
    for old_id, replacement in read(state_dir, path).items():
        if old_id[:16] in present:
            replacements[old_id] = replacement

    now = times.now()
    host_time = times.format_time(now)
    if controller_time is None or abs(times.parse(controller_time) - now) <= clocks.SKEW:
        controller_time = host_time
    replacements[key_id] = Replacement(host_time, controller_time)
    _write(state_dir, path, replacements)


def discard(state_dir: str, path: str, key_id: str) -> None:
    """Forget that the key ``key_id`` was replaced, because it is in use again."""
    for spelling in _list_spellings(state_dir, path):
        replacements = _read_file(state_dir, spelling)
        if key_id in replacements:
            del replacements[key_id]
            _write(state_dir, spelling, replacements)


def _write(state_dir: str, path: str, replacements: Mapping[str, Replacement]) -> None:
    """Store, by key ID, when each earlier key at this path was replaced."""
    entries = [
        {"key_id": old_id, "since": replacement.on_host, "controller_since": replacement.on_controller}
        for old_id, replacement in sorted(replacements.items())
    ]

    state_path = get_state_file_path(state_dir, path)
    safe_files.create_private_directory(os.path.dirname(state_path))
    content = canonical.dumps({"format": _FORMAT, "key": path, "replaced": entries})
    safe_files.replace(safe_files.NewFile(state_path, content))


def get_state_file_path(state_dir: str, path: str) -> str:
    """Return the path of the JSON file that lists the keys that rotations have replaced at ``path``."""
    return state_files.build_path(os.path.join(state_dir, "replaced"), path)
