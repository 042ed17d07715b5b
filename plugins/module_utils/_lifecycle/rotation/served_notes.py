# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record what a key's services have loaded, in ``<state directory>/served/<32 hex digits>.json`` (docs/formats.md)."""

from __future__ import annotations

import glob
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical, times
from ..._base.fs import safe_files
from ..._protocol.key_services import ActionRecord
from . import state_files

_FORMAT = "keyops-served/4"
_FORMAT_WITHOUT_SIGHTING = "keyops-served/3"
_FORMAT_WITHOUT_ACTIONS = "keyops-served/2"
_FIRST_FORMAT = "keyops-served/1"
_FIRST_FIELDS = {"key": str, "key_id": str, "version": str}
_FIELDS = {**_FIRST_FIELDS, "pending": bool, "running": list}
_ACTION_FIELDS = {"version": str, "stamp": str, "is_overdue": bool}
_SIGHTING_FIELDS = {"seen": str, "finding": str, "first_installed": str, "instances": dict, "announced": str}

#: The values of ``finding``: ``verify`` has passed, or the search has found the installed or an old certificate.
VERIFIED = "verified"
FOUND = "found"
OUTDATED = "outdated"


@dataclass(frozen=True)
class ServedNote:
    """The state of a key's services.

    Attributes:
        key_id: The key that they last loaded; empty if the key is their first.
        version: The version that they last loaded; empty if it is unknown.
        pending: They must be notified, whatever the files contain.
        running: The services that were running when they were notified, and have not been observed since. It is None
            for a pending note of the format ``keyops-served/1``, which lacks them.
        actions: By unit, the reloads and restarts whose outcome no run has seen.
        seen: The digest of the certificate that they were last seen to serve; for a key without one, its ID.
        finding: How it was seen; empty if none was.
        first_installed: When they were notified of the key's first certificate, until ``verify`` has passed.
        instances: By unit, the instance that was running when a reload was left unconfirmed.
        announced: The ID of the key whose switch a rotation has last completed and announced to them.
    """

    key_id: str
    version: str
    pending: bool = False
    running: tuple[str, ...] | None = ()
    actions: Mapping[str, ActionRecord] = field(default_factory=dict)
    seen: str = ""
    finding: str = ""
    first_installed: str = ""
    instances: Mapping[str, str] = field(default_factory=dict)
    announced: str = ""

    def has_verified(self, identity: str) -> bool:
        """Return whether ``verify`` has passed for this value of ``ServedKey.identity``."""
        return self.finding == VERIFIED and self.seen == identity

    def remove_stamps(self) -> ServedNote:
        """Return a note whose actions can no longer count as successful, because they may have read outdated files."""
        actions = {unit: action.copy() for unit, action in self.actions.items()}
        for action in actions.values():
            action["stamp"] = ""
        return replace(self, actions=actions)


def compute_version(key_id: str, certificates: Sequence[bytes]) -> str:
    """Return the digest of a key ID and the key's DER certificates."""
    return canonical.hash_bytes(key_id.encode() + b"".join(certificates))


def read(state_dir: str, location: str) -> ServedNote | None:
    """Return the note of the key at this path or URI, or None; raise StateError if it is damaged."""
    return _read_file(_build_path(state_dir, _find_spelling(state_dir, location)))


def list_awaited_services(state_dir: str) -> set[str]:
    """Return the services that were running when any key was announced to them, and have not been observed since."""
    services: set[str] = set()
    for path in glob.glob(os.path.join(glob.escape(state_dir), "served", "*.json")):
        try:
            note = _read_file(path)
        except StateError:  # its own key fails for that, and must not block the others
            continue
        if note and note.running:
            services.update(note.running)
    return services


def _read_file(path: str) -> ServedNote | None:
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        return _parse(existing.content)
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it, reload the services, and run again") from error


def _parse(content: bytes) -> ServedNote:
    value = canonical.loads(content)
    if isinstance(value, dict) and value.get("format") == _FIRST_FORMAT:
        first = canonical.load_object(content, _FIRST_FORMAT, _FIRST_FIELDS)
        if first["version"]:
            return ServedNote(first["key_id"], first["version"])
        return ServedNote(first["key_id"], "", pending=True, running=None)

    if isinstance(value, dict) and value.get("format") == _FORMAT_WITHOUT_ACTIONS:
        stored = canonical.load_object(content, _FORMAT_WITHOUT_ACTIONS, _FIELDS)
    elif isinstance(value, dict) and value.get("format") == _FORMAT_WITHOUT_SIGHTING:
        stored = canonical.load_object(content, _FORMAT_WITHOUT_SIGHTING, {**_FIELDS, "actions": dict})
    else:
        stored = canonical.load_object(content, _FORMAT, {**_FIELDS, "actions": dict, **_SIGHTING_FIELDS})
        if stored["first_installed"]:
            times.parse(stored["first_installed"])
    if not all(isinstance(name, str) for name in stored["running"]):
        raise FormatError("running is not a list of names")
    actions = stored.get("actions", {})
    for action in actions.values():
        if not isinstance(action, dict) or {name: type(member) for name, member in action.items()} != _ACTION_FIELDS:
            raise FormatError("an action is malformed")
    sighting = {name: stored[name] for name in _SIGHTING_FIELDS if name in stored}
    running = tuple(stored["running"])
    return ServedNote(stored["key_id"], stored["version"], stored["pending"], running, actions, **sighting)


def write(state_dir: str, location: str, note: ServedNote) -> None:
    """Store the note of the key at this path or URI durably.

    A note under another spelling stays, since it may be that of another token with the same label. The new note takes
    over the services that it awaits.
    """
    former_location = _find_spelling(state_dir, location)
    former = read(state_dir, former_location) if former_location != location else None
    _write_file(state_dir, location, note)
    if former and former.running:
        _write_file(state_dir, former_location, replace(former, running=()))


def _write_file(state_dir: str, location: str, note: ServedNote) -> None:
    stored = {
        "format": _FORMAT,
        "key": location,
        "key_id": note.key_id,
        "version": note.version,
        "pending": note.pending,
        "running": list(note.running or ()),
        "actions": dict(note.actions),
        "seen": note.seen,
        "finding": note.finding,
        "first_installed": note.first_installed,
        "instances": dict(note.instances),
        "announced": note.announced,
    }
    path = _build_path(state_dir, location)
    safe_files.create_private_directory(os.path.dirname(path))
    safe_files.replace(safe_files.NewFile(path, canonical.dumps(stored)))


def _build_path(state_dir: str, location: str) -> str:
    return state_files.build_path(os.path.join(state_dir, "served"), location)


def _find_spelling(state_dir: str, location: str) -> str:
    return state_files.find_spelling(os.path.join(state_dir, "served"), location)
