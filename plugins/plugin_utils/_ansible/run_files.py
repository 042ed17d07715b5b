# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep JSON values or bytes for the later tasks of one run, in files on the controller.

The files (0600) are in the run's local temporary directory (0700), which Ansible removes when it exits. No host can
read or write them. A value must not contain a secret.
"""

from __future__ import annotations

import json
import os
from typing import Any

from ...module_utils._base.errors import StateError
from ...module_utils._base.rejected_pins import compute_digest
from ...module_utils._base.remedies import offer
from . import run_logins


def write(name: str, value: object) -> None:
    """Store a value under a name, and replace any earlier one atomically. Raise StateError on failure."""
    # Ansible decodes some JSON objects of a host into values that JSON does not have, such as dates.
    write_bytes(name, json.dumps(value, default=str).encode("ascii"))


def write_bytes(name: str, content: bytes) -> None:
    """Store bytes as ``write`` stores a value."""
    path = _locate(name)
    draft = f"{path}.{os.getpid()}"
    try:
        descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        with open(descriptor, "wb") as file:
            file.write(content)
        os.replace(draft, path)
    except OSError as error:
        remedy = offer("free some space there and run again", "free_space")
        raise StateError(
            f"the run's state cannot be kept in {os.path.dirname(path)} on the controller ({error.strerror})", remedy
        ) from error


def read(name: str) -> Any:
    """Return the value with this name, or None if the run has stored none."""
    content = read_bytes(name)
    return None if content is None else json.loads(content)


def read_bytes(name: str) -> bytes | None:
    """Return the bytes with this name, or None if the run has stored none."""
    try:
        with open(_locate(name), "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None


def _locate(name: str) -> str:
    # Imported here, because outside a play it loads Ansible's configuration and creates the directory.
    from ansible import constants as C

    digest = compute_digest(run_logins.get_memory().secret, "file", name)
    return f"{C.DEFAULT_LOCAL_TMP}/keyops-run-{digest}.json"
