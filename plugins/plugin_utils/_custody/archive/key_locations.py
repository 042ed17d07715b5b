# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the option ``other_keys`` of key_archive from a list like ``keyops_keys``."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils._base.algorithms import NONSIGNING, SIGNING
from ..._items.declarations import Declaration

#: The options that an item of ``other_keys`` has in common with a declared key.
_OPTIONS = ("key", "passphrase", "certificate", "rotation_dir")


def list_locations(keys: Iterable[Declaration]) -> list[dict[str, Any]]:
    """Return an item of ``other_keys`` for each key with a passphrase, and for each directory of keys that may sign.

    Only the content of a file shows whether it is a keystore, so the host decides that. Keys that are to be absent are
    included, since their files may still exist. So is each key that a pattern covers, because its own item decides
    whether it is archived. A value that is no text is left out, so that it fails only the tasks for its own key.
    """
    keys = list(keys)
    patterns = [item.pattern for item in keys if item.pattern]
    locations = []
    seen = set()
    for declared in keys:
        item = declared.to_item()
        if not declared.has_location or declared.pattern:
            continue
        directories = _describe_directories(item)
        adds_directory = str(item.get("usage")) not in NONSIGNING and directories not in seen
        is_covered = any(pattern.covers(declared.key) for pattern in patterns)
        if adds_directory or is_covered or item.get("passphrase"):
            seen.add(directories)
            locations.append({name: item[name] for name in _OPTIONS if _is_text(item.get(name))})
    return locations


def _is_text(value: object) -> bool:
    return bool(value) and not isinstance(value, (int, float, list, Mapping))


def list_signing_files(keys: Iterable[Declaration]) -> list[str]:
    """Return the paths of the key files that are declared to be present and to sign."""
    signing = [item for item in keys if item.is_present and item.usage in SIGNING]
    return [item.key for item in signing if os.path.isabs(item.key)]


def _describe_directories(item: Mapping[str, Any]) -> tuple[str, ...]:
    key_directory = os.path.dirname(str(item["key"]))
    certificate_directory = os.path.dirname(str(item.get("certificate")))
    return (key_directory, certificate_directory, str(item.get("rotation_dir")))
