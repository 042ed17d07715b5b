# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the optional programs and libraries that rare formats need.

A host that lacks one reports the affected items as failed, and retries them after it has been installed.
"""

from __future__ import annotations

import importlib.util
import shutil

#: For Outlook's .msg files.
MSGCONVERT = "msgconvert"
#: For Outlook's .pst files.
READPST = "readpst"
#: For Zstandard compression.
ZSTD = "zstd"
#: PyCryptodome, for RC2 and DES.
_CRYPTODOME = "Cryptodome"


def find(name: str) -> str | None:
    """Return the path of a program, or None if it is not installed."""
    return shutil.which(name)


def list_missing() -> list[str]:
    """Return the names of the optional programs and libraries that are not installed on this host."""
    missing = [name for name in (MSGCONVERT, READPST, ZSTD) if find(name) is None]
    if importlib.util.find_spec(_CRYPTODOME) is None:
        missing.append(_CRYPTODOME)
    return missing
