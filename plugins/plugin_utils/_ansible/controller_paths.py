# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule for paths on the controller: a relative path starts at the directory in which Ansible was started.

That is this process's working directory. The variable PWD is not used, because only shells keep it up to date.
"""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Sequence
from pathlib import Path

from ...module_utils._base.errors import OptionError
from ...module_utils._base.locations.location import KeyLocation

#: A URL, or a pasted key or PIN. Its reader recognizes it, and keeps it out of messages.
_NOT_A_PATH = re.compile(r"^\w+://|pin-value=|-----|\n", re.IGNORECASE)


def resolve(path: str) -> str:
    """Return the absolute form of a path on the controller. An empty value or a URI is returned as it is."""
    path = os.path.expanduser(path)
    is_file = KeyLocation.parse(path.lstrip()).file is not None and not _NOT_A_PATH.search(path)
    if not path or os.path.isabs(path) or not is_file:
        return path
    try:
        directory = Path.cwd()
    except FileNotFoundError:
        raise OptionError("the working directory no longer exists; change to another, or use absolute paths") from None

    for part in Path(path).parts:
        # After a symbolic link, ".." is the parent of its target.
        directory = directory.resolve().parent if part == ".." else directory / part
    if path.endswith("/"):
        return os.path.join(directory, "")
    return str(directory)


def resolve_near_playbook(path: str, playbook_dir: str) -> str:
    """Prefer an existing file in the playbook's directory ("Paths" in docs/reference/playbooks.md)."""
    near_playbook = os.path.join(playbook_dir, os.path.expanduser(path))
    if os.path.lexists(near_playbook):
        return resolve(near_playbook)
    return resolve(path)


def resolve_searched(path: str, search_path: Sequence[str]) -> str:
    """Resolve the path of a file that Ansible would search for, unless it finds one or there is none to find."""
    for directory, subdirectory in itertools.product(search_path, ("", "tasks", "files")):
        if os.path.exists(os.path.join(directory, subdirectory, path)) and not _is_in_collection(directory):
            return path
    resolved = resolve(path)
    if os.path.exists(resolved):
        return resolved
    return path


def _is_in_collection(directory: str) -> bool:
    """Return whether a directory has this collection's own task files, whose names a user's file may share."""
    collection = Path(__file__).resolve().parents[3]
    return any(Path(directory).resolve().is_relative_to(collection / name) for name in ("roles", "playbooks"))
