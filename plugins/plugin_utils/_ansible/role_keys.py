# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the items of keyops_keys with which a role runs a task. A module in the user's own task gets none."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from .._items import declarations
from .variable_names import KEYS_OF_ROLE
from .variable_scope import VariableScope

VARIABLE = KEYS_OF_ROLE


def list_items(
    templar: Any, variables: Mapping[str, object], options: Collection[str]
) -> list[declarations.Declaration]:
    """Return the items of the keys that the host should have. Raise OptionError if the variable is invalid.

    Only ``key``, ``state`` and these options are evaluated, so the items' secrets need not be available.
    """
    if VARIABLE not in variables:
        return []
    items = declarations.read(VariableScope(templar, variables).read_items(VARIABLE, {"key", "state", *options}))
    return [item for item in items if item.has_key and not (item.is_absent or item.is_unmanaged)]
