# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the variables of the role audit within tasks that run anyway, because each task costs each host a worker.

The playbook audit therefore turns off Ansible's validation of the role. The checks here use the same argument spec
and validator, and show no value, because a token's entry may contain its PIN.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import periods
from .._items import typed_times
from . import role_variables
from .ansible_internals import evaluate

#: The argument spec lists ``keyops_keys`` and ``keyops_vault`` under these names.
_KEYS = "__keyops_keys"
_VAULT = "__keyops_vault"
_PERIOD = "keyops_audit_expiring_within"
#: The variables that are read for each host. A wrong value fails only that host.
_HOST_VARIABLES = frozenset(
    {
        _KEYS,
        "keyops_audit_crypttab",
        "keyops_audit_exclude",
        "keyops_audit_fix",
        "keyops_audit_paths",
        "keyops_audit_search",
        "keyops_audit_tokens",
        "keyops_audit_verdict",
    }
)
_CHECKED_TYPES = ("bool", "dict", "list", "str")


class AuditVariables:
    """The role's variables, as one host's task sees them."""

    def __init__(self, templar: Any, variables: Mapping[str, Any]) -> None:
        self._variables = variables
        self._evaluate: Callable[[str], Any] = functools.cache(functools.partial(evaluate, templar, variables))

    def validate_fleet_settings(self) -> None:
        """Raise OptionError if a setting for the whole fleet has a wrong value."""
        self._validate(name for name in _read_options() if name not in _HOST_VARIABLES)
        period = self._evaluate(_PERIOD)
        if isinstance(period, (str, int)) and str(period).strip():
            canonical = typed_times.read_period(str(period), _PERIOD, "expiring_within")
            periods.parse_duration(canonical, _PERIOD)

    def validate_all(self) -> None:
        """Raise OptionError if any variable has a wrong value."""
        self._validate(_read_options())

    def can_evaluate_keys(self) -> bool:
        """Return False if a template or lookup in the host's lists of keys fails."""
        return self._evaluate(_KEYS) is not None

    def list_steps(self) -> list[str]:
        """Return the optional steps of the role that the host asks for."""
        is_wanted = {
            "tokens": bool(self._evaluate("keyops_audit_tokens")),
            "fix": self._may_be_true("keyops_audit_fix"),
            "verdict": self._may_be_true("keyops_audit_verdict"),
        }
        return [step for step in is_wanted if is_wanted[step]]

    def _may_be_true(self, name: str) -> bool:
        """Return True also for a value that cannot be evaluated, so that the step's own condition reports the cause."""
        value = self._evaluate(name)
        return value is None or boolean(value, strict=False)

    def _validate(self, names: Iterable[str]) -> None:
        wrong = [name for name in names if not self._is_valid(name)]
        problems = [role_variables.describe_requirement(name, _read_options()[name]) for name in wrong]
        if problems:
            raise OptionError("; ".join(problems))

    def _is_valid(self, name: str) -> bool:
        if name not in self._variables:
            return True
        option = _read_options()[name]
        value = self._evaluate(name)
        if option["type"] == "dict":  # the validator accepts a string too, but the role cannot use it
            return isinstance(value, Mapping)
        if value is None and self._variables[name] is not None:  # the task that uses it reports a failed template
            return True
        return role_variables.is_valid(name, option, value)


@functools.cache
def _read_options() -> dict[str, dict[str, Any]]:
    """Return the role's options that can have a wrong type. The vault is left to the tasks that open it."""
    options = role_variables.read_options("audit")
    return {name: spec for name, spec in options.items() if spec["type"] in _CHECKED_TYPES and name != _VAULT}
