# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""This host's export history: one file of public facts for each destination, in the state directory.

The history identifies an exported file that this host cannot decrypt (its password was generated, or it is encrypted
to its owner), and a key that has since been removed from this host. It is written before the exported file and keeps
the two newest versions, so that a crash between the two writes leaves no unknown file. Older versions are kept until
the vault has logged them, up to a size limit.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from typing import Any

from .errors import FileError, FormatError, StateError
from .formats import canonical
from .fs import safe_files

_FORMAT = "keyops-exported/1"
_FIELDS = {"dest": str, "made": list}
_VERSION_FIELDS = {
    "digest": str,
    "facts": dict,
    "keys": list,
    "password_digest": str,
    "pending": str,
    "told": bool,
    "created": str,
}
_KEY_FIELDS = {"key": str, "key_id": str}
_NEWEST_KEPT = 2
#: The limit in bytes for older versions that are not logged yet. Without a vault, they never are.
_MAX_UNLOGGED_BYTES = safe_files.DEFAULT_LIMIT // 2


@dataclass(frozen=True)
class ExportVersion:
    """One version of an export.

    Attributes:
        digest: The SHA-256 digest of the file; empty for a key on a token.
        facts: The public facts (_lifecycle/export/export_sources.py).
        keys: ``{"key", "key_id"}`` of each key.
        password_digest: The SHA-256 digest of the encrypted message with the file's password, or empty.
        pending: That message in base64, until the vault has stored it.
        told: Whether the export is in the vault's event log.
        created: The time of the export.
    """

    digest: str
    facts: dict[str, Any]
    keys: list[dict[str, str]] = field(default_factory=list)
    password_digest: str = ""
    pending: str = ""
    told: bool = False
    created: str = ""


def read(state_dir: str, dest: str) -> tuple[ExportVersion, ...]:
    """Return this host's records of its key exports to a file or token URI, oldest first.

    Raises:
        StateError: The history file is invalid.
        FileError: The history file cannot be read.
    """
    path = _build_history_path(state_dir, dest)
    existing = safe_files.read_existing(path)
    if existing is None:
        return ()

    history = _parse_history(path, existing.content)
    if history["dest"] != dest:
        raise StateError(f"{path}: it describes another file; remove it, and export with force: true")
    return tuple(ExportVersion(**version) for version in history["made"])


def read_digests(state_dir: str, problems: list[str]) -> Iterator[str]:
    """Yield the SHA-256 digest of every file that this host is known to have exported.

    A message for each unreadable history file is appended to ``problems``.
    """
    directory = os.path.join(state_dir, "exports")
    try:
        names = sorted(os.listdir(directory))
    except FileNotFoundError:
        return
    except OSError as error:
        problems.append(f"{directory}: not looked at, {error.strerror}")
        return

    for name in names:
        if not name.endswith(".json"):
            continue
        path = os.path.join(directory, name)
        try:
            history = _parse_history(path, safe_files.read_file(path))
        except (FileError, StateError) as error:
            problems.append(str(error))
            continue
        for version in history["made"]:
            if version["digest"]:
                yield version["digest"]


def _parse_history(path: str, content: bytes) -> dict[str, Any]:
    """Parse a file of the export history, or raise StateError if it is invalid."""
    try:
        history = canonical.load_object(content, _FORMAT, _FIELDS)
        for version in history["made"]:
            canonical.check_fields(version, _VERSION_FIELDS, "version")
            for key in version["keys"]:
                canonical.check_fields(key, _KEY_FIELDS, "key")
    except FormatError as error:
        raise StateError(f"{path}: not valid ({error}); remove it, and export with force: true") from error
    return history


def write(state_dir: str, dest: str, versions: tuple[ExportVersion, ...]) -> None:
    """Store this host's history of key exports to ``dest``.

    Only the two newest entries are kept, and older ones that are not yet in the central event log.

    Raises:
        FileError: The state directory cannot be used.
    """
    safe_files.create_private_directory(os.path.join(state_dir, "exports"))
    kept = _list_unlogged_versions(versions)
    kept.extend(versions[-_NEWEST_KEPT:])
    history = {"format": _FORMAT, "dest": dest, "made": [asdict(version) for version in kept]}
    safe_files.replace(safe_files.NewFile(_build_history_path(state_dir, dest), canonical.dumps(history)))


def _list_unlogged_versions(versions: tuple[ExportVersion, ...]) -> list[ExportVersion]:
    """Return the key export records, except the two newest, that are not yet in the vault's event log.

    Above the size limit, the oldest are dropped.
    """
    kept: list[ExportVersion] = []
    size = 0
    for version in reversed(versions[:-_NEWEST_KEPT]):
        if version.told:
            continue
        size += len(canonical.dumps(asdict(version)))
        if size > _MAX_UNLOGGED_BYTES:
            break
        kept.append(version)
    kept.reverse()
    return kept


def _build_history_path(state_dir: str, dest: str) -> str:
    """Return the path of the file with the history of key exports to ``dest``."""
    digest = hashlib.sha256(dest.encode("utf-8")).hexdigest()
    return os.path.join(state_dir, "exports", f"{digest}.json")
