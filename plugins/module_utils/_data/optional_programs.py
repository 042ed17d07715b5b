# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Programs and libraries that open what is rare. A host without them says so, and tries again when it has them."""

from __future__ import annotations

import importlib.util
import shutil

#: For Outlook's .msg files.
MSGCONVERT = "msgconvert"
#: For Outlook's .pst files.
READPST = "readpst"
#: For Zstandard compression.
ZSTD = "zstd"
#: PyCryptodome: RC2 and DES.
_LIBRARY = "Cryptodome"


def find(name: str) -> str | None:
    """The path of a program; None when the host does not have it."""
    return shutil.which(name)


def list_missing() -> list[str]:
    """Those that the host does not have."""
    missing = [name for name in (MSGCONVERT, READPST, ZSTD) if find(name) is None]
    if importlib.util.find_spec(_LIBRARY) is None:
        missing.append(_LIBRARY)
    return missing
