# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The functions of ``system`` for Linux and macOS."""

from __future__ import annotations

import fcntl
import re
import resource
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path


def prepare_process() -> None:
    """Disable core dumps, which would contain keys."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def build_directory_name(name: str) -> str:
    """Return the name of the default directory for an agent's name."""
    return re.sub(r"^\.|/", "_", name)


@contextmanager
def lock_file(path: str) -> Iterator[None]:
    """Hold an exclusive lock on an existing file, which stays readable."""
    with open(path, "rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def protect_directory(directory: Path, key_files: Sequence[str]) -> list[str]:
    """Change nothing and return no warnings: modes travel with a copy, and ``safe_files`` checks each write."""
    return []
