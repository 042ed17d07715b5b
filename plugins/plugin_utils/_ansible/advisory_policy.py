# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_policy`` for a task that no policy may stop, not even one whose file is missing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import OptionError
from .variable_scope import VariableScope

VARIABLE = "keyops_policy"
EMPTY_FILE_WARNING = "the policy is not checked, because its file is empty; restore it"


def read(templar: Any, variables: Mapping[str, object]) -> tuple[object, list[str]]:
    """Return the policy as the user wrote it, or None, and a warning if it cannot be read."""
    scope = VariableScope(templar, variables)
    try:
        policy = scope.evaluate({VARIABLE: variables[VARIABLE]}, "variable").get(VARIABLE)
    except OptionError as error:
        return None, [f"the policy is not checked: {str(error).removeprefix('variable.')}"]
    if policy in (None, "") and "from_yaml" in str(variables[VARIABLE]):
        return None, [EMPTY_FILE_WARNING]
    return policy, []
