# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Change the passphrase of all of an agent's key files, or of none.

All new files are written first, and a marker file then commits the change. If the process is killed, the next command
finishes a committed change and discards an uncommitted one.
"""

from __future__ import annotations

import os
from contextlib import AbstractContextManager

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pkcs8
from keyops_agent import system
from keyops_agent.directory import AgentDirectory

_COMMIT_MARKER = "passphrase-changed"
_NEW_FILE_SUFFIX = ".new-passphrase"


def change(agent_dir: AgentDirectory, old: str | None, new: str) -> None:
    """Encrypt all of the agent's key files with a new passphrase.

    Raises:
        KeyopsError: A file cannot be decrypted, or contains more than a key. Nothing has been written then.
    """
    with _locked(agent_dir):
        new_files = []
        for path in agent_dir.key_files:
            content = safe_files.read_file(path)
            try:
                key_file.check_only_key(content)
                key = pkcs8.encode(
                    key_file.read_pkcs8_fields(content, old)
                )  # with its attributes, which bind its usage
            except KeyopsError as error:
                raise type(error)(f"{path}: {error}. Nothing was changed") from error
            new_files.append(safe_files.NewFile(path + _NEW_FILE_SUFFIX, key_file.serialize_pkcs8(key, new)))

        safe_files.replace_all(new_files)
        safe_files.replace(safe_files.NewFile(str(agent_dir.path / _COMMIT_MARKER), b""))
    finish_pending_change(agent_dir)


def finish_pending_change(agent_dir: AgentDirectory) -> bool:
    """Finish or discard a pending change of the passphrase of an agent's key files; return whether one was finished.

    It is finished if a marker file shows that all re-encrypted key files were written, and discarded otherwise.
    """
    marker = agent_dir.path / _COMMIT_MARKER
    with _locked(agent_dir):
        is_committed = marker.exists()
        for path in agent_dir.key_files:
            new_path = path + _NEW_FILE_SUFFIX
            if not os.path.exists(new_path):
                continue
            if is_committed:
                safe_files.replace(safe_files.NewFile(path, safe_files.read_file(new_path)))
            safe_files.remove(new_path)

        if is_committed:
            safe_files.remove(str(marker))
    return is_committed


def _locked(agent_dir: AgentDirectory) -> AbstractContextManager[None]:
    """Hold an exclusive lock for the agent's directory, with the signing certificate as the lock file."""
    return system.lock_file(agent_dir.get_file_path("signing", "pem"))
