# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the keys that rotations on this host have replaced, in ``<state directory>/replaced/<32 hex digits>.json``.

- Any file can be named like a predecessor. Only a key that is recorded here, by its full key ID, is a predecessor
  whose retention period can expire.
- The time of the replacement is recorded too. The file's own timestamps do not show it: changing the mode updates them.

An entry is written before the first file is renamed. A later rotation drops it if its key no longer exists. A missing
entry keeps a key, and never destroys one.
"""

from __future__ import annotations

import os
from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import state_files

_FORMAT = "keyops-replaced/1"
_FIELDS = {"key": str, "replaced": list}
_ENTRY_FIELDS = {"key_id": str, "since": str}


def read(state_dir: str, path: str) -> dict[str, str]:
    """Return, by key ID, the UTC time at which a rotation replaced each earlier key at this path.

    The files of all spellings of the location count. An entry of another token with the same label does no harm, since
    it names a key that this one lacks.

    Raises:
        StateError: A state file is damaged.
    """
    replacement_times = {}
    for spelling in _list_spellings(state_dir, path):
        replacement_times.update(_read_file(state_dir, spelling))
    return replacement_times


def _list_spellings(state_dir: str, path: str) -> list[str]:
    return [*state_files.list_other_spellings(os.path.join(state_dir, "replaced"), path), path]


def _read_file(state_dir: str, path: str) -> dict[str, str]:
    state_path = get_state_file_path(state_dir, path)
    state_file = safe_files.read_existing(state_path)
    if state_file is None:
        return {}
    try:
        value = canonical.load_object(state_file.content, _FORMAT, _FIELDS)
        if value["key"] != path:
            raise FormatError("it belongs to another key")
        for entry in value["replaced"]:
            canonical.check_fields(entry, _ENTRY_FIELDS, "a replaced key")
            times.parse(entry["since"])
        return {check_digest(entry["key_id"]): entry["since"] for entry in value["replaced"]}
    except FormatError as error:
        raise StateError(
            f"{state_path} is damaged ({error}): remove it and run again; old keys that it names are kept until you "
            "remove them"
        ) from error


def add(state_dir: str, path: str, key_id: str, present: Collection[str]) -> None:
    """Record in a state file that a rotation replaces the key ``key_id`` now, and forget old keys that are gone.

    Args:
        path: The key's location.
        present: The first 16 digits of the IDs of the previously replaced keys that still exist.
    """
    replacement_times = {}
    for old_id, since in read(state_dir, path).items():
        if old_id[:16] in present:
            replacement_times[old_id] = since
    replacement_times[key_id] = times.format_time(times.now())
    _write(state_dir, path, replacement_times)


def discard(state_dir: str, path: str, key_id: str) -> None:
    """Forget that the key ``key_id`` was replaced, because it is in use again."""
    for spelling in _list_spellings(state_dir, path):
        replacement_times = _read_file(state_dir, spelling)
        if key_id in replacement_times:
            del replacement_times[key_id]
            _write(state_dir, spelling, replacement_times)


def _write(state_dir: str, path: str, replacement_times: dict[str, str]) -> None:
    """Store, by key ID, the time at which each earlier key at this path was replaced."""
    entries = [{"key_id": old_id, "since": since} for old_id, since in sorted(replacement_times.items())]

    state_path = get_state_file_path(state_dir, path)
    safe_files.create_private_directory(os.path.dirname(state_path))
    content = canonical.dumps({"format": _FORMAT, "key": path, "replaced": entries})
    safe_files.replace(safe_files.NewFile(state_path, content))


def get_state_file_path(state_dir: str, path: str) -> str:
    """Return the path of the JSON file that lists the keys that rotations have replaced at ``path``."""
    return state_files.build_path(os.path.join(state_dir, "replaced"), path)
