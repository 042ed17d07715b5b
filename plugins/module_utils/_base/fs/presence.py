# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check whether files exist, without opening them."""

from __future__ import annotations

import os
from collections.abc import Iterable


def check(paths: Iterable[str]) -> dict[str, bool]:
    """Return whether each file exists. One that this user cannot check is left out, so that it never counts as lost."""
    exists = {}
    for path in paths:
        try:
            os.stat(path)
        except (FileNotFoundError, NotADirectoryError):
            exists[path] = False
        except (OSError, ValueError):
            continue
        else:
            exists[path] = True
    return exists
