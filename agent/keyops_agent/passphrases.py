# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Changes the passphrase of all key files, or of none.

All new files are written first; a marker then commits the change. After a kill, the next command finishes a committed
change, and discards one that was not.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pkcs8
from keyops_agent.directory import AgentDirectory

_MARKER = "passphrase-changed"
_NEW = ".new-passphrase"


def change(agent_dir: AgentDirectory, old: str | None, new: str) -> None:
    """Raises KeyopsError, before anything is written, if one file does not decrypt."""
    with _locked(agent_dir):
        new_files = []
        for path in agent_dir.key_files:
            content = safe_files.read_file(path)
            try:
                key_file.check_only_key(content)
                key = pkcs8.compose(key_file.read_parts(content, old))  # with its attributes, which bind its usage
            except KeyopsError as error:
                raise type(error)(f"{path}: {error}. Nothing was changed") from error
            new_files.append(safe_files.NewFile(path + _NEW, key_file.serialize_pkcs8(key, new)))

        safe_files.replace_all(new_files)
        safe_files.replace(safe_files.NewFile(str(agent_dir.path / _MARKER), b""))
    settle(agent_dir)


def settle(agent_dir: AgentDirectory) -> bool:
    """Finish or discard an interrupted change; returns whether one was finished."""
    marker = agent_dir.path / _MARKER
    with _locked(agent_dir):
        is_committed = marker.exists()
        for path in agent_dir.key_files:
            new_path = path + _NEW
            if not os.path.exists(new_path):
                continue
            if is_committed:
                safe_files.replace(safe_files.NewFile(path, safe_files.read_file(new_path)))
            safe_files.remove(new_path)

        if is_committed:
            safe_files.remove(str(marker))
    return is_committed


@contextmanager
def _locked(agent_dir: AgentDirectory) -> Iterator[None]:
    with open(agent_dir.locate("signing", "pem"), "rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield
