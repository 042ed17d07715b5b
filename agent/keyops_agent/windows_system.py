# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The functions of ``system`` for Windows."""

from __future__ import annotations

import contextlib
import io
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from keyops_agent import windows_api, windows_files

assert sys.platform == "win32"  # noqa: S101 - for the type checker

_LOCK_SECONDS = 120


def prepare_process() -> None:
    """Keep the heap out of crash reports, and use UTF-8 in pipes, as Python already does on a console."""
    windows_api.exclude_heap_from_crash_reports()
    for stream in (sys.stdin, sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and stream.encoding != "utf-8":
            stream.reconfigure(encoding="utf-8", errors=stream.errors)


def build_directory_name(name: str) -> str:
    """Return the name of the default directory for an agent's name."""
    return windows_files.build_valid_name(name)


@contextlib.contextmanager
def lock_file(path: str) -> Iterator[None]:
    """Hold an exclusive lock on an existing file, which stays readable."""
    busy = FileError(f"{path}: another keyops-agent is using it; close that window, and try again")
    with open(path, "rb") as file, windows_files.lock_open_file(file.fileno(), _LOCK_SECONDS, busy):
        yield


def protect_directory(directory: Path, key_files: Sequence[str]) -> list[str]:
    """Make an agent's directory and its secret files private again after a copy, and return warnings.

    Only paths below the user's profile are changed. Any other may be a backup, which the account on the next laptop
    must be able to read. Each file is checked, because Windows lets users open a file in a directory closed to them.
    """
    home = Path.home().resolve()
    exposed = []
    for path in (directory, directory / "vault.yml", *map(Path, key_files)):
        if not path.exists() or windows_api.is_private(str(path)):
            continue
        if home in path.resolve().parents:
            with contextlib.suppress(OSError):  # the warning reports it
                windows_api.make_private(str(path))
        if not windows_api.is_private(str(path)):
            exposed.append(path)

    if not exposed:
        return []
    return [
        f"Warning: other users may have access to {exposed[0]}. Unless this is your backup, copy your directory to a "
        f"new one in {home / 'keyops'}, and use only that."
    ]
