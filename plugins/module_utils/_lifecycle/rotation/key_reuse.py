# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key stays when only its certificate is due."""

from __future__ import annotations

from ..._base.algorithms import NONSIGNING


def is_reused(reuse_key: bool | None, usage: str | None) -> bool:
    """Return an item's ``reuse_key``. By default a decryption key stays, because stored data needs it at its path."""
    return usage in NONSIGNING if reuse_key is None else reuse_key
