# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Large members of a task's result, stored in a file on the controller until a later task of the same run takes them.

A registered result stays in ansible-playbook's memory for the whole run, and every forked worker copies the pages of it
that it touches. A spooled result has only the ID of its file.

- The files (0600) are in the run's local temporary directory (0700), which Ansible removes when ansible-playbook exits,
  also after a failure or Ctrl-C. A file is removed as soon as it has been read.
- The ID is random and never sent to a host. A host that returns an ID can name neither another host's file nor a path.
- Only public facts may be spooled.
"""

from __future__ import annotations

import json
import os
import re
import secrets
from collections.abc import Collection, Mapping
from typing import Any

from ...module_utils._base.errors import FileError
from ...module_utils._protocol.common import TaskResult

_ID = "spool_id"
_ID_FORM = re.compile("[0-9a-f]{32}")
_NOT_THERE = "its spooled rows were read before, or belong to another run; run private_key_info again"


def store(result: Mapping[str, Any], names: Collection[str]) -> TaskResult:
    """Move the named members of a task's result to a temporary file on the controller, to save memory.

    The result is returned with the file's ID in their place.

    Raises:
        FileError: The file cannot be written.
    """
    spool_id = secrets.token_hex(16)
    # Ansible decodes some JSON objects of a host into values that JSON does not have, such as dates.
    spooled = {name: result[name] for name in names if name in result}
    text = json.dumps(spooled, default=str)
    path = _locate(spool_id)
    try:
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="ascii") as file:
            file.write(text)
    except OSError as error:
        raise FileError(
            f"spool: {path} cannot be written on the controller ({error.strerror}); set ANSIBLE_LOCAL_TEMP to a "
            "directory with free space"
        ) from error
    remaining = {name: value for name, value in result.items() if name not in names}
    remaining[_ID] = spool_id
    return remaining


def take(result: Any) -> Any:
    """Return a task's result with the members restored that were moved to a temporary file, and remove that file.

    A value that names no such file is returned unchanged.

    Raises:
        FileError: The file is missing or damaged.
    """
    if not isinstance(result, Mapping) or _ID not in result:
        return result
    spool_id = result[_ID]
    if not (isinstance(spool_id, str) and _ID_FORM.fullmatch(spool_id)):
        raise FileError(_NOT_THERE)
    try:
        with open(_locate(spool_id), encoding="ascii") as file:
            os.unlink(file.name)
            return {**result, **json.load(file)}
    except FileNotFoundError as error:
        raise FileError(_NOT_THERE) from error
    except (OSError, ValueError, RecursionError) as error:
        raise FileError("the file with its spooled rows cannot be read; run private_key_info again") from error


def _locate(spool_id: str) -> str:
    """Return the path of the temporary file on the controller that holds the large members of a task's result."""
    # Imported here, because outside a play it loads Ansible's configuration and creates the directory.
    from ansible import constants as C

    return f"{C.DEFAULT_LOCAL_TMP}/keyops-spool-{spool_id}.json"
