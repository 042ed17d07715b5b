# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a call of apply whose item contradicts that of an earlier call on the host.

Each call would undo the other's work on every run, and order another certificate. The run's file has only keyed
digests of the options. Secrets are not compared, because a lookup may return another token each time.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from typing import TypedDict

from ...module_utils._base.errors import InventoryMistake
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.rejected_pins import compute_digest
from .._items.declarations import Declaration
from . import run_files, run_logins, written_values

_UNCOMPARED_OPTIONS = ("key",)


class _Claim(TypedDict):
    """The item that uses a path."""

    caller: str
    #: The identity of its key.
    key: str
    #: By option, the digest of its value.
    options: dict[str, str]


def add(host: str, caller: str, declared: Sequence[Declaration], default_issuer: object) -> None:
    """Keep a call's items for the later calls on its host.

    Args:
        caller: Describes the call in a message, such as "the role web".

    Raises:
        InventoryMistake: An earlier call has another item for one of their paths. No item is kept then.
    """
    name = f"applied items {host}"
    earlier: dict[str, _Claim] = run_files.read(name) or {}
    claims = {}
    for item in declared:
        if not item.has_key or item.mistake or item.pattern:  # the modules report a mistake
            continue
        claim = _Claim(caller=caller, key=item.location.identity, options=_hash_options(item, default_issuer))
        for path in _list_paths(item):
            if path in earlier:
                _require_same(path, earlier[path], claim)
            claims[path] = claim
    run_files.write(name, {**claims, **earlier})


def _list_paths(item: Declaration) -> list[str]:
    """Return the locations of an item's key, certificate and CSR. Only a present item claims the last two."""
    files = [item.certificate, item.request.get("path")] if item.is_present else []
    return [item.location.identity, *(os.path.normpath(str(file)) for file in files if file)]


def _require_same(path: str, earlier: _Claim, claim: _Claim) -> None:
    if earlier["key"] == claim["key"]:
        names = earlier["options"].keys() | claim["options"].keys()
        different = sorted(name for name in names if earlier["options"].get(name) != claim["options"].get(name))
        if not different:
            return
        difference = f"They differ in {', '.join(different)}"
    else:
        difference = f"One is for the key {earlier['key']}, and the other for {claim['key']}"
    raise InventoryMistake(
        escape_controls(
            f"{path}: this call of apply (from {claim['caller']}) has another item for this path than an earlier call "
            f"(from {earlier['caller']}), so it has changed nothing. {difference}. Give each item paths of its own, "
            "or pass the same item in both calls"
        )
    )


def _hash_options(item: Declaration, default_issuer: object) -> dict[str, str]:
    options: dict[str, object] = {"state": "present", **item.options}
    options["issuer"] = (item.choose_issuer(default_issuer) or None) if item.has_request else None
    secret = run_logins.get_memory().secret
    digests = {}
    for name, value in _hide_secrets(options).items():
        if name not in _UNCOMPARED_OPTIONS:
            digests[name] = compute_digest(secret, "option", json.dumps(value, sort_keys=True, default=str))
    return digests


def _hide_secrets(options: Mapping[str, object]) -> dict[str, object]:
    """Return the options that are set. Of a secret, only the fact that it is set remains."""
    public: dict[str, object] = {}
    for name, value in options.items():
        if value is None:
            continue
        if written_values.SECRET_OPTION.fullmatch(str(name)):
            public[str(name)] = True
        else:
            public[str(name)] = _hide_secrets(value) if isinstance(value, Mapping) else value
    return public
