# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule for paths on the controller: a relative path starts at the directory in which Ansible was started.

That is this process's working directory. The variable PWD is not used, because only shells keep it up to date.
"""

from __future__ import annotations

import os
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError


def resolve(path: str) -> str:
    """Return the absolute form of a path on the controller. An empty value or a PKCS#11 URI is returned as it is."""
    path = os.path.expanduser(path)
    if not path or os.path.isabs(path) or path.lower().startswith("pkcs11:"):
        return path
    try:
        directory = Path.cwd()
    except FileNotFoundError:
        raise OptionError("the working directory no longer exists; change to another, or use absolute paths") from None

    for part in Path(path).parts:
        # After a symbolic link, ".." is the parent of its target.
        directory = directory.resolve().parent if part == ".." else directory / part
    return str(directory)
