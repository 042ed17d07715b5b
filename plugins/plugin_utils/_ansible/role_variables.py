# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and validate a role's variables within a task that runs anyway, because each task costs each host a worker.

The checks use the role's argument spec and Ansible's validator. No message shows a value, which may be a secret.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.module_utils.common.yaml import yaml_load
from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils._base.errors import OptionError
from . import unreadable_lists
from .module_runner import OWN_PLUGIN_FAILED
from .variable_scope import VariableScope

_ROLES = Path(__file__).parents[3] / "roles"
#: The roles' variable with the keys on which a task works.
_KEYS = "__keyops_keys"
_TYPE_NAMES = {
    "bool": "true or false",
    "dict": "a dictionary",
    "float": "a number",
    "int": "a whole number",
    "list": "a list",
    "path": "a path",
    "str": "a string",
}


class RoleVariables:
    """The variables of one host's task. Each is evaluated once, as in a task's option."""

    def __init__(self, templar: Any, variables: Mapping[str, Any]) -> None:
        self._templar = templar.copy_with_new_env(available_variables=variables)
        self._variables = variables
        self._scope = VariableScope(templar, variables)
        #: By name, ``{name: value}``; empty for a variable that is missing or ``omit``.
        self._evaluated: dict[str, dict[str, Any]] = {}

    def read(self, name: str) -> Any:
        """Return a variable's value, or None if it is not set. Raise OptionError if it cannot be evaluated."""
        return self._evaluate(name).get(name)

    def read_all(self, names: Mapping[str, str]) -> dict[str, Any]:
        """Return, by option, the values of those variables that are set."""
        return {option: self.read(name) for option, name in names.items() if self._evaluate(name)}

    def read_defined(self, names: Mapping[str, str]) -> dict[str, Any]:
        """Return the same, without the variables that use an undefined value."""
        given = {option: name for option, name in names.items() if name in self._variables}
        defined = {option: name for option, name in given.items() if not self._scope.uses_undefined(name)}
        return self.read_all(defined)

    def is_true(self, name: str, default: bool = False) -> bool:
        """Return a variable as a boolean."""
        return bool(boolean(self._evaluate(name).get(name, default), strict=False))

    def get_result(self, name: str) -> Any:
        """Return a registered result, which is data and has no templates."""
        return self._variables[name]

    def validate(self, role: str) -> None:
        """Raise OptionError if a variable cannot be evaluated, or does not fit the role's argument spec."""
        options = {name: option for name, option in read_options(role).items() if self._evaluate(name)}
        wrong = [name for name, option in options.items() if not is_valid(name, option, self.read(name))]
        if wrong:
            raise OptionError("; ".join(describe_requirement(name, options[name]) for name in wrong))

    def _evaluate(self, name: str) -> dict[str, Any]:
        if name not in self._variables:
            return {}
        if name not in self._evaluated:
            try:
                self._evaluated[name] = self._templar.template({name: self._variables[name]})
            except AnsibleError as error:
                if name == _KEYS and (items := unreadable_lists.evaluate_each(self._templar, self._variables)):
                    self._evaluated[name] = {name: items}
                    return self._evaluated[name]
                own_failure = OWN_PLUGIN_FAILED.search(str(error))
                cause = f"{name.removeprefix('__')}: {error}"
                raise OptionError(own_failure[1] if own_failure else cause) from None
        return self._evaluated[name]


@functools.cache
def read_options(role: str) -> dict[str, dict[str, Any]]:
    """Return the options of a role's argument spec."""
    text = (_ROLES / role / "meta/argument_specs.yml").read_text(encoding="utf-8")
    options: dict[str, dict[str, Any]] = yaml_load(text)["argument_specs"]["main"]["options"]
    return options


def is_valid(name: str, option: Mapping[str, Any], value: object) -> bool:
    """Return whether Ansible accepts a value for an option of an argument spec."""
    return not ArgumentSpecValidator({name: option}).validate({name: value}).error_messages


def describe_requirement(name: str, option: Mapping[str, Any]) -> str:
    """Return a sentence that names a variable as users know it, and the values that it accepts."""
    accepted = _TYPE_NAMES[option["type"]]
    if "choices" in option:
        accepted = f"one of {', '.join(option['choices'])}"
    elif option.get("elements") == "dict":
        accepted = "a list of dictionaries"
    return f"{name.removeprefix('__')} must be {accepted}"
