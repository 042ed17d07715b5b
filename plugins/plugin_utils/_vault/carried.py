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
from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils import _files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError, VaultReadOnly
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths, Vault

_FORMAT = "keyops-carried/1"
#: Bytes of a file: some hundred keys.
_LIMIT = 64 * 1024 * 1024
REQUEST, APPROVAL = ".request", ".approval"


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
    content = _files.read_file(path, _LIMIT)
    try:
        # A program on the way may have put a line end behind it, or written it in another encoding.
        text = (
            pem.remove_nuls(content).removeprefix(b"\xef\xbb\xbf").removeprefix(b"\xff\xfe").removeprefix(b"\xfe\xff")
        )
        value = canonical.load_object(text.strip(), _FORMAT, {"objects": dict})
        return {name: canonical.decode(text) for name, text in value["objects"].items()}
    except FormatError as error:
        raise FormatError(f"{path}: no whole recovery request or approval ({error}); have it sent again") from error


class CarriedVault(Vault):
    """The objects of a request file, as the vault that the agent does not reach."""

    def __init__(self, path: object, writable: bool) -> None:
        """
        Raises:
            OptionError: the path names no request file.
        """
        if not isinstance(path, str) or not os.path.isabs(path) or not path.endswith(REQUEST):
            raise OptionError(
                "vault.path (keyops_request_file of the playbook): give the absolute path of the file that was sent to "
                f"you, NAME{REQUEST}"
            )
        self._objects, self._writable = load(path), writable
        self._answer = path[: -len(REQUEST)] + APPROVAL
        self._approvals = load(self._answer) if os.path.lexists(self._answer) else {}
        self._objects.update(self._approvals)

    def close(self) -> None:
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        if not self._writable:
            raise VaultReadOnly("nothing is written in check mode")
        new = {path: content for path, content in objects.items() if path not in self._objects}
        approvals = {path: content for path, content in new.items() if path.startswith("approvals/")}
        if approvals:
            self._approvals.update(approvals)
            _files.replace(_files.NewFile(self._answer, dump(self._approvals)))
        self._objects.update(new)
        return frozenset(new)

    def _exists(self, paths: Paths) -> frozenset[str]:
        # The log is known by its last event, which the request came with: all numbers before it are taken.
        last = max((path for path in self._objects if path.startswith("events/")), default="")
        return frozenset(
            path for path in paths if path in self._objects or (path.startswith("events/") and path <= last)
        )

    def _read(self, paths: Paths) -> dict[str, bytes]:
        return {path: self._objects[path] for path in paths if path in self._objects}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        return sorted(path for path in self._objects if path.startswith(prefix) and path > after)[:limit]

    def _destroy(self, paths: Paths) -> None:
        raise VaultReadOnly("nothing is destroyed in a carried request")
