# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The functions of ``system`` for Linux and macOS."""

from __future__ import annotations

import fcntl
import os
import re
import resource
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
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
    """Make an agent's directory and its secret files private again after a copy lost their modes; return warnings.

    Only paths below the home directory are changed. Any other may be a backup, which the account on the next laptop
    must be able to read.
    """
    secret_files = [directory / "vault.yml", *map(Path, key_files)]
    exposed = [path for path in secret_files if _has_mode(path, stat.S_IRWXO)]
    if not exposed and not _has_mode(directory, stat.S_IWOTH):
        return []

    home = Path.home().resolve()
    copied_parents = [parent for parent in directory.resolve().parents if parent.is_relative_to(home / "keyops")]
    for path in (*copied_parents, directory, *exposed):
        if home in path.resolve().parents:
            with suppress(OSError):  # the warning reports it
                path.chmod(0o700 if path.is_dir() else 0o600)

    if not any(_has_mode(path, stat.S_IRWXO) and _has_mode(path.parent, stat.S_IXOTH) for path in exposed):
        return []
    return [
        f"Warning: other users may have access to your files in {directory}. Unless this is your backup, copy the "
        f"directory to a new one in {home / 'keyops'}, and use only that."
    ]


def _has_mode(path: Path, bits: int) -> bool:
    """Return whether a path exists and has any of these permission bits."""
    return os.path.exists(path) and bool(path.stat().st_mode & bits)
