# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide where a host is searched, so that the successors, predecessors and copies of its keys are found."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.private_key_info import NearKeyItem, SearchOptions
from ..._items import key_schema
from ..._items.declarations import Declaration


def drop_other_options(options: Mapping[str, Any], has_mistakes: bool = False) -> dict[str, Any]:
    """Return the unvalidated options of private_key_info without those members of items that are for other modules.

    A task can then pass ``keyops_keys`` and ``keyops_audit_tokens`` as they are. A misspelt member is still refused,
    unless the role reports that its items have mistakes.
    """
    reduced = dict(options)
    if "tokens" in options:
        reduced["tokens"] = _drop_members(options["tokens"], {"probe", "rehearse"})
    search = options.get("search")
    if isinstance(search, Mapping) and "near_keys" in search:
        unused = set(key_schema.OPTIONS) - NearKeyItem.__annotations__.keys()
        items = search["near_keys"]
        reduced["search"] = {
            **search,
            "near_keys": _keep_texts(items) if has_mistakes else _drop_members(items, unused),
        }
    return reduced


def _keep_texts(items: Iterable[Mapping[str, Any]]) -> list[dict[str, str]]:
    """Return the members of ``near_keys`` that can be read, for each item whose key is known."""
    located = [item for item in items if Declaration(item).has_location]
    return [
        {name: item[name] for name in NearKeyItem.__annotations__ if isinstance(item.get(name), str)}
        for item in located
    ]


def _drop_members(items: object, names: Collection[str]) -> object:
    """Remove these members from each item. Anything but a list of dictionaries is left for the validation."""
    if not isinstance(items, (list, tuple)):
        return items
    reduced = []
    for item in items:
        if isinstance(item, Mapping):
            reduced.append({name: value for name, value in item.items() if name not in names})
        else:
            reduced.append(item)
    return reduced


def resolve(search: SearchOptions) -> SearchOptions:
    """Return the option ``search`` for the host, with directories and passphrases for the files in ``near_keys``."""
    items = search.get("near_keys")
    if items is None:
        return search

    paths = list(search["paths"])
    passphrases = [given["passphrase"] for given in search["passphrases"]]
    for item in items:
        file = KeyLocation.parse(item["key"]).file
        if file and os.path.isabs(file):
            paths.append(os.path.dirname(file) if item.get("match") is None else file)
        if item["rotation_dir"]:
            paths.append(item["rotation_dir"])
        if item["passphrase"]:
            passphrases.append(item["passphrase"])

    resolved = search.copy()
    resolved["near_keys"] = [item for item in items if KeyLocation.parse(item["key"]).file is None]
    resolved["paths"] = list(dict.fromkeys(paths))
    resolved["passphrases"] = [{"passphrase": passphrase} for passphrase in dict.fromkeys(passphrases)]
    if search["missing_paths"] == "fail":
        resolved["missing_paths"] = "tell"
    return resolved
