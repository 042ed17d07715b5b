# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the tasks of the role apply."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_ROLE = "keyops.lifecycle.apply"


def is_task_of_apply(variables: Mapping[str, Any]) -> bool:
    """Return whether a task belongs to the playbook apply, to the role, or to a role that this has included."""
    roles = [variables.get("ansible_role_name"), *variables.get("ansible_parent_role_names", ())]
    return _ROLE in roles or variables.get("__keyops_role") == "apply"
