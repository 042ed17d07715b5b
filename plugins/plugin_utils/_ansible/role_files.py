# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the user's roles to which a task or a variable belongs."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any


def find_owner(file: str) -> str | None:
    """Return the directory of the role in whose ``vars/`` a file is, or None if it is in none."""
    role, separator, _rest = os.path.realpath(file).rpartition(f"{os.sep}vars{os.sep}main")
    return role if separator else None


def list_callers(variables: Mapping[str, Any]) -> list[str]:
    """Return the directories of the roles that have included the task's role, beginning with the nearest."""
    return [os.path.realpath(path) for path in variables.get("ansible_parent_role_paths") or ()]
