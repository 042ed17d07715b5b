# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of private_key_permissions."""

from __future__ import annotations

from typing import TypedDict


class KeyItem(TypedDict):
    """An item of ``keys``."""

    key: str
    key_id: str | None
    mode: str | None
    owner: str | None
    group: str | None


class Options(TypedDict):
    """The module's options."""

    keys: list[KeyItem]


class Permissions(TypedDict):
    """A file's octal mode, owner and group."""

    mode: str
    owner: str
    group: str


class Row(TypedDict):
    """The result for one item of ``keys``."""

    key: str
    changed: bool
    before: Permissions | None
    after: Permissions | None
    error: str | None
