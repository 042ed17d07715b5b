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
    return canonical.dumps(
        {"format": _FORMAT, "objects": {path: canonical.encode(content) for path, content in objects.items()}}
    )


def load(path: str) -> dict[str, bytes]:
    """The objects of a file.

    Raises:
        FileError: it cannot be read.
        FormatError: it is none of these files, or was damaged on its way.
    """
    content = safe_files.read_file(path, _LIMIT)
    try:
        # A program on the way may have wrapped or quoted it, or written it in another encoding.
        text = (
            pem.remove_nuls(content).removeprefix(b"\xef\xbb\xbf").removeprefix(b"\xff\xfe").removeprefix(b"\xfe\xff")
        )
        value = canonical.load_object(text.translate(None, b" \t\r\n>`"), _FORMAT, {"objects": dict})
        return {name: canonical.decode(text) for name, text in value["objects"].items()}
    except FormatError as error:
        raise FormatError(
            f"{path}: not a complete recovery request or approval ({error}); have it sent again"
        ) from error


def open_request(path: object, writable: bool) -> CarriedVault:
    """The vault of a request file; raises OptionError if the path names none."""
    if not isinstance(path, str) or not os.path.isabs(path) or not path.endswith(REQUEST):
        raise OptionError(
            "vault.path (keyops_request_file of the playbook): give the absolute path of the file that was sent to "
            f"you, NAME{REQUEST}"
        )
    objects = load(path)
    answer = path[: -len(REQUEST)] + APPROVAL
    approvals = load(answer) if os.path.lexists(answer) else {}

    def save(new: dict[str, bytes]) -> None:
        if not writable:
            raise VaultReadOnly("nothing is written in check mode")
        if new := {name: content for name, content in new.items() if name.startswith("approvals/")}:
            approvals.update(new)
            safe_files.replace(safe_files.NewFile(answer, dump(approvals)))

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
        self._on_create({path: content for path, content in new.items() if path.startswith(AGENTS_PREFIXES)})
        self._objects.update(new)
        return frozenset(new)

    def _exists(self, paths: Paths) -> frozenset[str]:
        # The log is known by its last event, which the request came with: all numbers before it are taken.
        return frozenset(
            path for path in paths if path in self._objects or (path.startswith("events/") and path <= self._last_event)
        )

    def _read(self, paths: Paths) -> dict[str, bytes]:
        return {path: self._objects[path] for path in paths if path in self._objects}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        return sorted(path for path in self._objects if path.startswith(prefix) and path > after)[:limit]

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
        new = [path for path in paths if path not in self._existing]
        existing = self._vault.exists(new)
        self._existing.update({path: path in existing for path in new})
        return frozenset(path for path in paths if self._existing[path])

    def _read(self, paths: Paths) -> dict[str, bytes]:
        new = [path for path in paths if path not in self._contents]
        contents = self._vault.read(new)
        self._contents.update({path: contents.get(path) for path in new})
        known = {path: content for path in paths if (content := self._contents[path]) is not None}
        self.objects.update(known)
        return known

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        return self._vault.list(prefix, after, limit)

    def _destroy(self, paths: Paths) -> None:
        raise AssertionError("nothing is destroyed while a request is read")
