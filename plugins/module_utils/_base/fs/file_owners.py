# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Resolve and check the owners and groups of files."""

from __future__ import annotations

import os
from collections.abc import Callable

from .. import portability, predictions
from ..errors import FileError

#: In check mode, the ID of a user or group that an earlier task would create. No file has this ID.
_PLACEHOLDER_ID = 2**32 - 2


def find_owner_ids(owner: str | None, group: str | None) -> tuple[int, int]:
    """Return the uid and gid for two names or numbers, with -1 for None.

    Raises:
        FileError: This host has no such user or group.
    """
    uid = -1
    if owner is not None:
        uid = _resolve_id(owner, "owner", "user", lambda name: portability.pwd.getpwnam(name).pw_uid)
    gid = -1
    if group is not None:
        gid = _resolve_id(group, "group", "group", lambda name: portability.grp.getgrnam(name).gr_gid)
    return uid, gid


def _resolve_id(name: str, option: str, kind: str, get_id: Callable[[str], int]) -> int:
    """Return the ID for a user or group name or number; ``option`` and ``kind`` are for the error message."""
    try:
        return get_id(name)
    except KeyError:
        if name.isascii() and name.isdigit() and int(name) < 2**32 - 1:
            return int(name)
        predictions.raise_unless_check_mode(
            FileError(f"{option}: there is no {kind} {name!r} on this host; create it first")
        )
        return _PLACEHOLDER_ID


def check_may_chown(uid: int, gid: int) -> None:
    """Raise FileError unless this process may create files with this owner and group (-1: its own)."""
    if os.geteuid() == 0:
        return
    if uid not in (-1, os.geteuid()):
        raise FileError("owner: only root can give a file to another user; use become, or leave the option out")
    if gid not in (-1, os.getegid(), *os.getgroups()):
        raise FileError("group: this user is not in that group; use become, or leave the option out")
