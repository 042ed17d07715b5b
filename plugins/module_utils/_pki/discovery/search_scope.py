# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what a host search skips (the user's exclusions and other file systems), and collect messages about it."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable

from ..._base.errors import OptionError
from ..._base.formats.names import list_first
from . import mounts

_MAX_PROBLEMS = 100
_KERNEL_FILE_SYSTEMS = frozenset(
    (
        "proc",
        "sysfs",
        "cgroup",
        "cgroup2",
        "securityfs",
        "debugfs",
        "tracefs",
        "pstore",
        "bpf",
        "configfs",
        "efivarfs",
        "fusectl",
        "mqueue",
        "hugetlbfs",
        "binfmt_misc",
        "autofs",
        "rpc_pipefs",
        "nsfs",
        "devpts",
        "selinuxfs",
        "smackfs",
    )
)


class Problems:
    """Messages about what a search did not examine: the first hundred distinct ones, and a count of the rest."""

    def __init__(self) -> None:
        """Create an empty collection of messages about what a file search skipped."""
        self._messages: dict[str, None] = {}  # an ordered set
        self._omitted = 0

    def add(self, text: str) -> None:
        """Store a message about something that the search skipped; after a hundred distinct ones, only count it."""
        if len(self._messages) < _MAX_PROBLEMS:
            self._messages[text] = None
        else:
            self._omitted += 1

    def list_messages(self) -> tuple[str, ...]:
        """Return the stored messages, followed by one that counts the omitted messages, if there are any."""
        total = len(self._messages) + self._omitted
        return tuple(list_first(list(self._messages), _MAX_PROBLEMS, " were not looked at", total))


class Exclusions:
    """A matcher for ``search.exclude``: absolute paths and bare file names, with ``*`` and ``?`` within a component.

    Raises:
        OptionError: A pattern is a relative path.
    """

    def __init__(self, patterns: Iterable[str]) -> None:
        """Compile glob patterns for what a search skips: absolute paths, or file names without a slash."""
        name_expressions = []
        path_expressions = []
        for pattern in patterns:
            stripped = pattern.rstrip("/")
            if os.path.isabs(pattern):
                path_expressions.append(_translate_glob(stripped))
            elif "/" in stripped:
                raise OptionError(f"search.exclude: {pattern!r} is neither an absolute path nor a name without a slash")
            else:
                name_expressions.append(_translate_glob(stripped))

        self._match_name = _build_matcher(name_expressions)
        self._match_path = _build_matcher(path_expressions)

    def __call__(self, directory: str, name: str) -> bool:
        """Return whether a directory entry is excluded from the search, by its name or by its path."""
        if self._match_name is not None and self._match_name(name):
            return True
        return self._match_path is not None and bool(self._match_path(os.path.join(directory, name)))


def _translate_glob(pattern: str) -> str:
    """Translate a glob pattern to a regular expression in which no wildcard matches a slash."""
    return re.escape(pattern).replace(r"\*", "[^/]*").replace(r"\?", "[^/]")


def _build_matcher(expressions: list[str]) -> Callable[[str], re.Match[str] | None] | None:
    """Return a function that matches a whole string against any of the regular expressions; None if there are none."""
    if not expressions:
        return None
    return re.compile("(?:" + "|".join(expressions) + r")\Z", re.S).match


def read_mounts() -> tuple[frozenset[int], dict[str, int]]:
    """Return the devices of the kernel's pseudo file systems, and the device at each mount point (proc(5))."""
    table = mounts.read_table()
    kernel_devices = frozenset(mount.device for mount in table if mount.file_system in _KERNEL_FILE_SYSTEMS)
    return kernel_devices, {mount.point: mount.device for mount in table}
