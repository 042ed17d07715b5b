# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Differences between the systems that the collection runs on.

Hosts and the controller are POSIX systems, but keyops-agent also imports much of their code on Windows. That code takes
the modules and constants that Windows lacks from here.
"""

from __future__ import annotations

import os

try:
    import fcntl
    import grp
    import pwd
except ImportError:
    IS_POSIX = False
else:
    IS_POSIX = True
    #: Flags that open a file for reading without blocking on a FIFO or acquiring a terminal.
    READ_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
    #: Flags that open a directory, but not a symbolic link to one.
    DIRECTORY_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC | os.O_NOFOLLOW

__all__ = [
    "DIRECTORY_FLAGS",
    "IS_POSIX",
    "READ_FLAGS",
    "count_cores",
    "fcntl",
    "get_group_name",
    "get_user_name",
    "grp",
    "pwd",
]


def get_user_name(uid: int) -> str:
    """Return the name of a user, or the number if it has no name."""
    try:
        return pwd.getpwuid(uid).pw_name if IS_POSIX else str(uid)
    except KeyError:
        return str(uid)


def get_group_name(gid: int) -> str:
    """Return the name of a group, or the number if it has no name."""
    try:
        return grp.getgrgid(gid).gr_name if IS_POSIX else str(gid)
    except KeyError:
        return str(gid)


def count_cores() -> int:
    """Return the number of CPU cores that this process may use."""
    if hasattr(os, "sched_getaffinity"):  # macOS has no CPU affinity
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1
