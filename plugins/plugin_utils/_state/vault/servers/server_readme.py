# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the emergency instructions of vault/readme.py on a vault server, as the secret README with a field per page.

Only an administrator may write them, and the credential of a duty may not. Otherwise, an attacker with such a
credential could instruct people in an emergency to give their keys away.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from .....module_utils._base import messages
from .....module_utils._base.errors import VaultError
from .....module_utils._base.formats import canonical
from .....module_utils._base.messages import Message
from .....module_utils._base.remedies import offer
from .....module_utils._protocol.common import Diff
from .....module_utils._protocol.vault_settings import Row
from .. import readme
from .server import Server
from .server_connection import ServerResponse


@dataclass(frozen=True)
class ReadmeOutcome:
    """The README's part of the result of vault_settings: a row and a diff, unless a permission is missing."""

    rows: list[Row] = field(default_factory=list)
    diff: list[Diff] = field(default_factory=list)


def update_readme(server: Server, check_mode: bool) -> ReadmeOutcome:
    """Store the instructions for recovering keys without this software on a vault server, if missing or outdated.

    They are the key-value secret README. Return the result entry and the diff for the task. A lack of permission is
    a problem, which stops no other setting.

    Raises:
        VaultError: The server refuses for a reason other than the credential's permissions.
    """
    path = f"{server.options.mount}/data/README"
    response = server.request("get", path)
    if response.status == 403:
        return _skip_forbidden(path)
    if response.status not in (200, 404):
        raise _build_response_error(path, response)

    existing_pages, version = _parse_secret(response)
    desired_pages = readme.load_pages()
    differing = sorted(name for name, text in desired_pages.items() if existing_pages.get(name) != text)
    changed = readme.needs_update(existing_pages)
    row = Row(path=path, changed=changed, existed=bool(existing_pages), fields=[])
    if not changed:
        return ReadmeOutcome([row])
    row["fields"] = differing

    if not check_mode:
        response = server.request("post", path, {"options": {"cas": version}, "data": desired_pages})
        if response.status == 403:
            return _skip_forbidden(path)
        if response.status != 200:
            raise _build_response_error(path, response)

    before = _hash_pages(existing_pages)
    after = _hash_pages(desired_pages)
    return ReadmeOutcome([row], [Diff(before_header=path, after_header=path, before=before, after=after)])


def _parse_secret(response: ServerResponse) -> tuple[Mapping[str, Any], int]:
    """Return the fields and the current version of a KV secret. The version of a missing secret is 0."""
    secret = response.body.get("data") or {}
    fields = secret.get("data") or {}
    metadata = secret.get("metadata") or {}
    return fields, metadata.get("version", 0)


def _hash_pages(pages: Mapping[str, Any]) -> dict[str, str]:
    """Return the SHA-256 digest of each README page, which the diff shows instead of the text."""
    return {name: f"sha256 {canonical.hash_bytes(str(text).encode())}" for name, text in pages.items()}


def _skip_forbidden(path: str) -> ReadmeOutcome:
    """Report that the credential may not store the recovery instructions at ``path``, and return an empty result."""
    cause = (
        f"readme: this credential may not write {path}, so the vault does not tell how to open its keys without this "
        "software"
    )
    remedy = offer(f'add to its policy: path "{path}" {{ capabilities = ["create", "read", "update"] }}', "correct")
    messages.report(Message("vault-readme-not-written", cause, remedy, place=path))
    return ReadmeOutcome()


def _build_response_error(path: str, response: ServerResponse) -> VaultError:
    """Return the error for an unexpected response to reading or writing the README secret."""
    return VaultError(f"readme: the server refuses {path}: {response.status} {response.errors}; run the task again")
