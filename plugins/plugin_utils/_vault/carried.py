# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery request in a file, for one agent who reaches no vault; and the agent's approvals in another file.

The file has what the agent's machine would read from the vault (docs/formats.md, "Carried requests"): public facts, and
shares that this agent alone can open. So it may go by mail, stick or chat, and may be lost. Whoever alters it gets what
a forger in the vault would: the agent's machine verifies it all. Only approvals are written, into a file beside it.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError, VaultReadOnly
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths, Vault

_FORMAT = "keyops-carried/1"
#: Bytes of a file: some hundred keys.
_LIMIT = 64 * 1024 * 1024
REQUEST = ".request"
APPROVAL = ".approval"
#: Where agents write.
AGENTS_PREFIXES = ("approvals/", "lifts/")


def dump(objects: Mapping[str, bytes]) -> bytes:
    """The bytes of a file with these objects."""
    encoded = {path: canonical.encode(content) for path, content in objects.items()}
    return canonical.dumps({"format": _FORMAT, "objects": encoded})


def load(path: str) -> dict[str, bytes]:
    """The objects of a file.

    Raises:
        FileError: it cannot be read.
        FormatError: it is none of these files, or was damaged on its way.
    """
    content = safe_files.read_file(path, _LIMIT)
    try:
        document = canonical.load_object(_undo_transport_changes(content), _FORMAT, {"objects": dict})
        return {name: canonical.decode(encoded) for name, encoded in document["objects"].items()}
    except FormatError as error:
        raise FormatError(
            f"{path}: not a complete recovery request or approval ({error}); have it sent again"
        ) from error


def _undo_transport_changes(content: bytes) -> bytes:
    """Undo the re-encoding, line wrapping and quoting that a mail or chat program may have applied."""
    text = pem.remove_nuls(content)
    for byte_order_mark in (b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"):
        text = text.removeprefix(byte_order_mark)
    return text.translate(None, b" \t\r\n>`")


def open_request(path: object, writable: bool) -> CarriedVault:
    """The vault of a request file; raises OptionError if the path names none."""
    if not isinstance(path, str) or not os.path.isabs(path) or not path.endswith(REQUEST):
        raise OptionError(
            "vault.path (keyops_request_file of the playbook): give the absolute path of the file that was sent to "
            f"you, NAME{REQUEST}"
        )
    objects = load(path)

    approval_path = path.removesuffix(REQUEST) + APPROVAL
    approvals = {}
    if os.path.lexists(approval_path):
        approvals = load(approval_path)

    def save(statements: dict[str, bytes]) -> None:
        if not writable:
            raise VaultReadOnly("nothing is written in check mode")
        new_approvals = {name: content for name, content in statements.items() if name.startswith("approvals/")}
        if new_approvals:
            approvals.update(new_approvals)
            safe_files.replace(safe_files.NewFile(approval_path, dump(approvals)))

    return CarriedVault({**objects, **approvals}, save)


class CarriedVault(Vault):
    """The objects of a request file or a letter as a vault. ``on_create`` gets the agent's new statements."""

    place = "request_file in memory"

    def __init__(self, objects: dict[str, bytes], on_create: Callable[[dict[str, bytes]], None]) -> None:
        self._objects = objects
        self._on_create = on_create
        self._last_event = max((path for path in objects if path.startswith("events/")), default="")

    def close(self) -> None:
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        new = {path: content for path, content in objects.items() if path not in self._objects}
        statements = {path: content for path, content in new.items() if path.startswith(AGENTS_PREFIXES)}
        self._on_create(statements)
        self._objects.update(new)
        return frozenset(new)

    def _exists(self, paths: Paths) -> frozenset[str]:
        existing = set()
        for path in paths:
            is_earlier_event = path.startswith("events/") and path <= self._last_event
            if path in self._objects or is_earlier_event:
                existing.add(path)
        return frozenset(existing)

    def _read(self, paths: Paths) -> dict[str, bytes]:
        return {path: self._objects[path] for path in paths if path in self._objects}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        matching = [path for path in self._objects if path.startswith(prefix) and path > after]
        return sorted(matching)[:limit]

    def _destroy(self, paths: Paths) -> None:
        raise VaultReadOnly("nothing can be destroyed in a request file")


class RememberingVault(Vault):
    """A vault that is asked once for each object, however many agents get it.

    Attributes:
        objects: what was read since somebody emptied it.
    """

    def __init__(self, vault: Vault) -> None:
        self._vault = vault
        #: By path, the content; None where there is no object.
        self._contents: dict[str, bytes | None] = {}
        self._existing: dict[str, bool] = {}
        self.objects: dict[str, bytes] = {}

    def close(self) -> None:
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        raise AssertionError("nothing is written while a request is read")

    def _exists(self, paths: Paths) -> frozenset[str]:
        uncached = [path for path in paths if path not in self._existing]
        existing = self._vault.exists(uncached)
        for path in uncached:
            self._existing[path] = path in existing
        return frozenset(path for path in paths if self._existing[path])

    def _read(self, paths: Paths) -> dict[str, bytes]:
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
        return self._vault.list(prefix, after, limit)

    def _destroy(self, paths: Paths) -> None:
        raise AssertionError("nothing is destroyed while a request is read")
