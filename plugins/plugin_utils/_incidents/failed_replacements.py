# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from a host's variables how the playbook compromise has failed to replace its keys."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import quoted_variables


def read(variables: Mapping[str, Any]) -> object:
    """Return why a host's keys were not replaced, or an empty string. Ansible does not rescue an unreachable host."""
    rotation = variables.get("keyops_rotation") or {}
    if rotation.get("unreachable"):
        return rotation.get("msg") or "it became unreachable"
    return quoted_variables.hide(str(variables.get("__keyops_failure") or ""))
