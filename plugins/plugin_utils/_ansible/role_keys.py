# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the items of keyops_keys with which a role runs a task. A module in the user's own task gets none."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations

#: Only the roles define it.
VARIABLE = "__keyops_keys"


def list_locations(templar: Any, variables: Mapping[str, object]) -> list[str]:
    """Return the locations at which the host should have keys. Raise OptionError if the variable is invalid."""
    if VARIABLE not in variables:
        return []
    items = declarations.read_leniently(VariableScope(templar, variables).read(VARIABLE))
    return [item.key for item in items if item.has_key and item.options.get("state") != "absent"]
