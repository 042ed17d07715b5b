# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What this host exported to where: one file per destination below the state folder, with public facts only.

It is how a file is known again that cannot be opened here any more (its password was generated, or it is sealed to its
owner), and how a key is known that has left its station since. It is written before the file that it tells of: of a
file it keeps the two newest versions, so that a kill between the two leaves none that is unknown. Older ones stay until
the vault has their events, though without a vault not without end.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files

_FORMAT = "keyops-exported/1"
_FIELDS = {"dest": str, "made": list}
_MADE = {
    "digest": str,
    "facts": dict,
    "keys": list,
    "password_digest": str,
    "pending": str,
    "told": bool,
    "created": str,
}
_KEY = {"key": str, "key_id": str}
_KEPT = 2
#: Bytes of the older ones that no vault's log has yet, half of what is read: without a vault no event is ever written.
_LARGEST = safe_files.DEFAULT_LIMIT // 2


@dataclass(frozen=True)
class Made:
    """One version of what was exported.

    Attributes:
        digest: SHA-256 of the file; empty for a key on a token.
        facts: public facts (_export/export_sources.py).
        keys: ``{"key", "key_id"}`` of each key.
        password_digest: SHA-256 of the message with its password, or empty.
        pending: base64 of that message, as long as the vault does not have it; ciphertext.
        told: whether the vault's log has the event of it.
        created: when.
    """

    digest: str
    facts: dict[str, Any]
    keys: list[dict[str, str]] = field(default_factory=list)
    password_digest: str = ""
    pending: str = ""
    told: bool = False
    created: str = ""


def read(state_dir: str, dest: str) -> tuple[Made, ...]:
    """What is known of a destination, the newest last.

    Raises:
        StateError: there is a file and it does not have its form.
        FileError: it cannot be read.
    """
    path = _make_path(state_dir, dest)
    existing = safe_files.read_existing(path)
    if existing is None:
        return ()

    history = _load(path, existing.content)
    if history["dest"] != dest:
        raise StateError(f"{path}: it describes another file; remove it, and export with force: true")
    return tuple(Made(**version) for version in history["made"])


def read_digests(state_dir: str, problems: list[str]) -> Iterator[str]:
    """SHA-256 of every file that this host is known to have exported, wherever it lies now.

    Args:
        state_dir: the state folder.
        problems: gets one sentence for each note that cannot be read.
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
            history = _load(path, safe_files.read_file(path))
        except (FileError, StateError) as error:
            problems.append(str(error))
            continue
        for version in history["made"]:
            if version["digest"]:
                yield version["digest"]


def _load(path: str, content: bytes) -> dict[str, Any]:
    try:
        history = canonical.load_object(content, _FORMAT, _FIELDS)
        for version in history["made"]:
            canonical.check_fields(version, _MADE, "version")
            for key in version["keys"]:
                canonical.check_fields(key, _KEY, "key")
    except FormatError as error:
        raise StateError(f"{path}: not valid ({error}); remove it, and export with force: true") from error
    return history


def write(state_dir: str, dest: str, versions: tuple[Made, ...]) -> None:
    """Keep the newest versions, and those whose events the vault does not have yet, durably.

    Raises:
        FileError: the state folder cannot be used.
    """
    safe_files.make_private_folder(os.path.join(state_dir, "exports"))
    kept = _list_unlogged(versions)
    kept.extend(versions[-_KEPT:])
    history = {"format": _FORMAT, "dest": dest, "made": [asdict(version) for version in kept]}
    safe_files.replace(safe_files.NewFile(_make_path(state_dir, dest), canonical.dumps(history)))


def _list_unlogged(versions: tuple[Made, ...]) -> list[Made]:
    """Of the versions before the newest those without an event, as many of the latest as are kept."""
    kept: list[Made] = []
    size = 0
    for version in reversed(versions[:-_KEPT]):
        if version.told:
            continue
        size += len(canonical.dumps(asdict(version)))
        if size > _LARGEST:
            break
        kept.append(version)
    kept.reverse()
    return kept


def _make_path(state_dir: str, dest: str) -> str:
    digest = hashlib.sha256(dest.encode("utf-8")).hexdigest()
    return os.path.join(state_dir, "exports", f"{digest}.json")
