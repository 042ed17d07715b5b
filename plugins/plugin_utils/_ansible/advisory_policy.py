# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_policy`` for a task that no policy may stop, not even one whose file is missing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import OptionError
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from .variable_scope import VariableScope

VARIABLE = "keyops_policy"
EMPTY_FILE = Message("unreadable-policy", "the policy is not checked, because its file is empty", Remedy("restore it"))


def read(templar: Any, variables: Mapping[str, object]) -> object:
    """Return the policy as the user wrote it, or warn and return None if it cannot be read."""
    scope = VariableScope(templar, variables)
    try:
        policy = scope.evaluate({VARIABLE: variables[VARIABLE]}, "variable").get(VARIABLE)
    except OptionError as error:
        cause = f"the policy is not checked: {error.cause.removeprefix('variable.')}"
        messages.report(Message("unreadable-policy", cause, error.remedy))
        return None
    if policy in (None, "") and "from_yaml" in str(variables[VARIABLE]):
        messages.report(EMPTY_FILE)
        return None
    return policy
