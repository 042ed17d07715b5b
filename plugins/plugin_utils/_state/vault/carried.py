# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Carry a recovery request in a file to an agent who cannot reach the vault, and the approvals back in another file.

The request file holds what the agent's machine would read from the vault (docs/formats.md, "Carried requests"): public
facts, and shares that only this agent can decrypt. It may therefore travel by mail, USB stick or chat, and may be lost.
Altering it gains an attacker no more than forging objects in the vault, because the agent's machine verifies
everything. Only approvals are written, to a second file in the same directory.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping

from ....module_utils._base.errors import FormatError, OptionError, VaultReadOnly
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.paths import APPROVALS, EVENTS, UNFREEZE_APPROVALS
from ....module_utils._base.fs import safe_files
from ....module_utils._pki.keys import pem
from .contract import Paths, Vault

_FORMAT = "keyops-carried/1"
#: The maximum file size in bytes, which is enough for a few hundred keys.
_MAX_FILE_SIZE = 64 * 1024 * 1024
REQUEST_SUFFIX = ".request"
APPROVAL_SUFFIX = ".approval"
#: The vault prefixes under which agents store their signed statements.
AGENTS_PREFIXES = (APPROVALS, UNFREEZE_APPROVALS)


def dump(objects: Mapping[str, bytes]) -> bytes:
    """Serialize vault objects, given by path, as JSON for a file that is sent to or from an offline recovery agent."""
    encoded = {path: canonical.encode_base64(content) for path, content in objects.items()}
    return canonical.dumps({"format": _FORMAT, "objects": encoded})


def load(path: str) -> dict[str, bytes]:
    """Read a file that carries a recovery request or its approvals offline, and return its vault objects by path.

    Raises:
        FileError: The file cannot be read.
        FormatError: The file is of another kind, or was damaged in transit.
    """
    content = safe_files.read_file(path, _MAX_FILE_SIZE)
    try:
        document = canonical.load_object(_undo_transport_changes(content), _FORMAT, {"objects": dict})
        return {name: canonical.decode_base64(encoded) for name, encoded in document["objects"].items()}
    except FormatError as error:
        raise FormatError(
            f"{path}: not a complete recovery request or approval ({error}); have it sent again"
        ) from error


def _undo_transport_changes(content: bytes) -> bytes:
    """Undo the re-encoding, line wrapping and quoting that a mail or chat program may have applied."""
    text = pem.normalize_text(content)
    for byte_order_mark in (b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"):
        text = text.removeprefix(byte_order_mark)
    return text.translate(None, b" \t\r\n>`")


def open_request(path: object, writable: bool) -> CarriedVault:
    """Open NAME.request, a file that asks an offline recovery agent to approve a key recovery, as an in-memory vault.

    Approvals that the agent adds to that vault are saved to NAME.approval. Unless ``writable``, adding one fails.

    Raises:
        OptionError: ``path`` is not the absolute path of a request file.
    """
    if not isinstance(path, str) or not os.path.isabs(path) or not path.endswith(REQUEST_SUFFIX):
        raise OptionError(
            "vault.path (keyops_request_file of the playbook): give the absolute path of the file that was sent to "
            f"you, NAME{REQUEST_SUFFIX}"
        )
    objects = load(path)

    approval_path = path.removesuffix(REQUEST_SUFFIX) + APPROVAL_SUFFIX
    approvals = {}
    if os.path.lexists(approval_path):
        approvals = load(approval_path)

    def save(statements: dict[str, bytes]) -> None:
        """Save a recovery agent's new approvals of a key recovery to the file that the agent sends back.

        ``statements`` has the agent's signed messages by vault path. Those that are not approvals are ignored.
        """
        if not writable:
            raise VaultReadOnly("nothing is written in check mode")
        new_approvals = {name: content for name, content in statements.items() if name.startswith(APPROVALS)}
        if new_approvals:
            approvals.update(new_approvals)
            safe_files.replace(safe_files.NewFile(approval_path, dump(approvals)))

    return CarriedVault({**objects, **approvals}, save)


class CarriedVault(Vault):
    """An in-memory vault with the objects of a request file or a letter.

    The callback ``on_create`` receives the agent's new statements, by path.
    """

    address = "request_file in memory"

    def __init__(self, objects: dict[str, bytes], on_create: Callable[[dict[str, bytes]], None]) -> None:
        """Create an in-memory vault with these objects, by path, for a recovery agent who works offline.

        ``on_create`` is called with the signed messages, such as approvals, that the agent later stores in it.
        """
        self._objects = objects
        self._on_create = on_create
        self._last_event = max((path for path in objects if path.startswith(EVENTS)), default="")

    def close(self) -> None:
        """Do nothing, because an in-memory vault holds no resources."""
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Add the objects with unused paths to memory, and return those paths.

        Statements that a recovery agent has signed, such as approvals, are first passed to the callback ``on_create``.
        """
        new = {path: content for path, content in objects.items() if path not in self._objects}
        statements = {path: content for path, content in new.items() if path.startswith(AGENTS_PREFIXES)}
        self._on_create(statements)
        self._objects.update(new)
        return frozenset(new)

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return those of the given paths that are in this in-memory vault, or that name a past event of the log.

        This vault is an excerpt with only the last event of the real vault's log, so all earlier events count as
        existing.
        """
        existing = set()
        for path in paths:
            is_earlier_event = path.startswith(EVENTS) and path <= self._last_event
            if path in self._objects or is_earlier_event:
                existing.add(path)
        return frozenset(existing)

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the given objects that are in memory, by path."""
        return {path: self._objects[path] for path in paths if path in self._objects}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths in memory that are under a prefix and greater than ``after``."""
        matching = [path for path in self._objects if path.startswith(prefix) and path > after]
        return sorted(matching)[:limit]

    def _destroy(self, paths: Paths) -> None:
        """Raise VaultReadOnly, because nothing can be destroyed in a recovery request file."""
        raise VaultReadOnly("nothing can be destroyed in a request file")


class CachingVault(Vault):
    """A read-only cache that fetches each vault object once, however many agents receive it.

    Attributes:
        objects: The objects that were read since the caller last emptied this dictionary, by path.
    """

    def __init__(self, vault: Vault) -> None:
        """Wrap a vault in a read-only cache that fetches each object only once."""
        self._vault = vault
        #: The content by path, or None if the object does not exist.
        self._contents: dict[str, bytes | None] = {}
        self._existing: dict[str, bool] = {}
        self.objects: dict[str, bytes] = {}

    def close(self) -> None:
        """Leave the underlying vault open; the caller that opened it closes it."""
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Raise AssertionError, because this cache of a vault is read-only."""
        raise AssertionError("nothing is written while a request is read")

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist, asking the underlying vault only once for each path."""
        uncached = [path for path in paths if path not in self._existing]
        existing = self._vault.exists(uncached)
        for path in uncached:
            self._existing[path] = path in existing
        return frozenset(path for path in paths if self._existing[path])

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the existing vault objects by path, fetching each only once.

        They are also added to ``self.objects``, from which the caller learns what was read.
        """
        uncached = [path for path in paths if path not in self._contents]
        fetched = self._vault.read(uncached)
        for path in uncached:
            self._contents[path] = fetched.get(path)

        found = {}
        for path in paths:
            content = self._contents[path]
            if content is not None:
                found[path] = content
        self.objects.update(found)
        return found

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths under a prefix that are greater than ``after``, without caching them."""
        return self._vault.list(prefix, after, limit)

    def _destroy(self, paths: Paths) -> None:
        """Raise AssertionError, because this cache of a vault is read-only."""
        raise AssertionError("nothing is destroyed while a request is read")
