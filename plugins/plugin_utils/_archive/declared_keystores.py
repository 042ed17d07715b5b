# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the option ``keystores`` of key_archive from a list like ``keyops_keys``."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

#: The options that an item of ``keystores`` has in common with a declared key.
_OPTIONS = ("key", "passphrase", "rotation_dir")


def list_keystores(keys: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return an item of ``keystores`` for each declared key with a passphrase. The module validates the values.

    Only the content of a file shows whether it is a keystore, so the host decides that. Keys that are to be absent are
    included, since their files may still exist.
    """
    keystores = []
    for item in keys:
        if item.get("key") and item.get("passphrase"):
            keystores.append({name: item[name] for name in _OPTIONS if name in item})
    return keystores
