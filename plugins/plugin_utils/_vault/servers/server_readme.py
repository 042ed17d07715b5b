# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The pages of _vault/readme.py in a vault server: the secret README of the engine, with a field for each page.

An administrator writes them, and no duty may: whoever stole a duty's credential could otherwise tell people in an
emergency to send their keys away.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.vault_settings import Row
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import readme
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_connection import Answer


@dataclass(frozen=True)
class Outcome:
    """What vault_settings adds to its result: a row, what changed, and a warning when the credential may not do it."""

    rows: list[Row] = field(default_factory=list)
    diff: list[Diff] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def settle(server: Server, check_mode: bool) -> Outcome:
    """Write the pages where they are due.

    Raises:
        VaultError: when the server refuses for another reason than the credential.
    """
    path = f"{server.options.mount}/data/README"
    answer = server.request("get", path)
    if answer.status == 403:
        return _make_forbidden(path)
    if answer.status not in (200, 404):
        raise _make_refusal(path, answer)
    fields, version = _parse_secret(answer)
    differing = sorted(name for name, text in readme.write_pages().items() if fields.get(name) != text)
    row: Row = {"path": path, "changed": readme.is_due(fields), "existed": bool(fields), "fields": differing}
    if not row["changed"]:
        return Outcome([{**row, "fields": []}])
    if not check_mode:
        written = server.request("post", path, {"options": {"cas": version}, "data": readme.write_pages()})
        if written.status == 403:
            return _make_forbidden(path)
        if written.status != 200:
            raise _make_refusal(path, written)
    before = _read_digests(fields)
    after = _read_digests(readme.write_pages())
    return Outcome([row], [Diff(before_header=path, after_header=path, before=before, after=after)])


def _parse_secret(answer: Answer) -> tuple[Mapping[str, Any], int]:
    """The present fields, and the version to replace: 0 for none."""
    data = answer.body.get("data") or {}
    return data.get("data") or {}, (data.get("metadata") or {}).get("version", 0)


def _read_digests(texts: Mapping[str, Any]) -> dict[str, str]:
    return {name: f"sha256 {canonical.hash_bytes(str(text).encode())}" for name, text in texts.items()}


def _make_forbidden(path: str) -> Outcome:
    return Outcome(
        warnings=[
            f"readme: this credential may not write {path}, so the vault does not tell how to open its keys without "
            f'this software; add to its policy: path "{path}" {{ capabilities = ["create", "read", "update"] }}'
        ]
    )


def _make_refusal(path: str, answer: Answer) -> VaultError:
    return VaultError(f"readme: the server refuses {path}: {answer.status} {answer.errors}; run the task again")
