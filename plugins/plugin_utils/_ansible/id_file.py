# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The file of IDs and log heads on the controller (docs/formats.md).

Ansible masks every value of an encrypted variables file wherever it occurs in output, even one digit in an ID. The
file has only public values that the collection computed, and no option of a task.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from pathlib import Path

from ansible.module_utils.secrets import mask_secrets

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from .._state.vault.controller_state import get_state_directory

#: The path may be masked, too.
_PAGE = "(docs/reference/supported.md, Masked IDs)"


def record(module: str, host: str, values: Mapping[str, object], check_mode: bool) -> str | None:
    """Append IDs that a task returns to a file on the controller, because Ansible may mask them in its output.

    ``values`` maps the names of return values to the IDs, and is written as one JSON line. A failure is only a warning,
    because it must not stop a key recovery. In check mode, only a file that KEYOPS_ID_FILE names is written.

    Returns:
        The file's path, or None if nothing was written.
    """
    configured_path = os.environ.get("KEYOPS_ID_FILE")
    if not values or (check_mode and not configured_path):
        return None
    path = Path(configured_path or get_state_directory() / "ids.jsonl")
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    try:
        _append(path, json.dumps({"format": "keyops-ids/1", "time": now, "module": module, "host": host, **values}))
    except OSError as error:
        messages.report(Message("unwritable-id-file", f"{path} cannot be written ({error.strerror})", place=str(path)))
        return None

    for name, value in values.items():
        if mask_secrets(str(value)) != str(value):
            remedy = Remedy(f"read it from {path} {_PAGE}")
            messages.report(Message("masked-id", f"Ansible masks part of {name} in its output", remedy))
    return str(path)


def _append(path: Path, line: str) -> None:
    """Append a line with a single write, so that the lines of parallel workers do not mix."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    with os.fdopen(descriptor, "ab") as file:
        file.write(f"{line}\n".encode())
