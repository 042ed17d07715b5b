# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the policy of any host's keys, for tasks that run once for the whole vault."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import PolicyError
from .ansible_internals import evaluate, iterate_host_variables

_VARIABLE = "keyops_policy"


class HostPolicies:
    """The task's option ``policy`` or, without it, each host's variable ``keyops_policy``.

    A variable is evaluated only when it is first needed. A host that has left the inventory gets the task's own.
    """

    def __init__(self, option: object, templar: Any, variables: Mapping[str, Any]) -> None:
        """Use Ansible's ``templar`` and the task's ``variables`` if the task's ``option`` is None."""
        self._option = option
        self._templar = templar
        self._variables = variables
        self._hosts = frozenset(variables.get("groups", {}).get("all", ()))
        self._policies: dict[str, object] = {}

    def find(self, host: str) -> object:
        """Return the policy of a host's keys as the user wrote it, or None.

        Raises:
            PolicyError: The host's variable is set, but has no value.
        """
        if self._option is not None:
            return self._option
        if host not in self._policies:
            self._policies[host] = self._read_variable(host)
        return self._policies[host]

    def _read_variable(self, host: str) -> object:
        """Evaluate the variable as the host's own tasks would."""
        variables = self._variables
        if host in self._hosts:
            _name, variables, _own = next(iterate_host_variables([host], self._variables))
        if variables.get(_VARIABLE) in (None, ""):
            return None

        policy = evaluate(self._templar, variables, _VARIABLE)
        if policy in (None, ""):
            raise PolicyError(
                f"{_VARIABLE} of {host} is empty or cannot be evaluated; restore its file, or remove the variable"
            )
        return policy
