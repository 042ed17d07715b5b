# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare what a host reports about a key's file, so that the controller can compare it with a policy."""

from __future__ import annotations

from typing import TypedDict


class KeyFileFacts(TypedDict):
    """The attributes of a key file. A member is None if it is unknown, and all are for a key on a token."""

    mode: int | None
    owner: str | None
    group: str | None
    encrypted: bool | None


UNKNOWN_FILE = KeyFileFacts(mode=None, owner=None, group=None, encrypted=None)
