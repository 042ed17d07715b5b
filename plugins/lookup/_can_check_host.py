# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether Ansible can start the task that checks a host's undeclared keys, and warn if it cannot."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _can_check_host
short_description: "Private: Return whether the run has the host's connection settings"
version_added: 1.7.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - Before any task starts, Ansible loads the host's connection plugin and evaluates its passwords. If that fails, the
    host fails, and the task cannot prevent it. A task that only warns therefore has this lookup in its condition.
  - If the result is false, it warns that the keys outside C(keyops_keys) were not checked. It contacts no host.
options:
  warns:
    description: Whether to give that warning.
    type: bool
    default: true
    version_added: 2.0.0
"""

EXAMPLES = r"""
- name: Skip a host whose password this run lacks
  ansible.builtin.ping:
  when: lookup('keyops.lifecycle._can_check_host')
"""

RETURN = r"""
_raw:
  description: Whether the host's connection variables can be evaluated, and the plugins that they name are installed.
  type: list
  elements: bool
"""

import re
from collections.abc import Mapping
from typing import Any

from ansible.plugins.loader import become_loader, connection_loader
from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import OptionError
from ..module_utils._base.messages import Message
from ..plugin_utils._ansible import task_messages
from ..plugin_utils._ansible.ansible_internals import get_templar
from ..plugin_utils._ansible.variable_scope import VariableScope

_CONNECTION_VARIABLE = re.compile(
    r"ansible_(become|connection|host|password|port|private_key|psrp|shell|ssh|su|sudo|timeout|user|winrm)(_\w+)?"
)


class LookupModule(LookupBase):
    """The lookup plugin ``_can_check_host``."""

    def run(self, terms: list[object], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host."""
        variables = variables or {}
        try:
            _require_plugins(self._evaluate_settings(variables))
        except OptionError as error:
            if not kwargs.get("warns", True):
                return [False]
            cause = f"the keys that are not in keyops_keys were not checked: {error.cause}"
            message = Message("unusable-connection-settings", cause, error.remedy)
            task_messages.display([message], variables["inventory_hostname"])
            return [False]
        return [True]

    def _evaluate_settings(self, variables: Mapping[str, Any]) -> dict[str, str]:
        """Return the connection variables that are set, or raise OptionError. No message has a variable's value."""
        scope = VariableScope(get_templar(self), variables)
        settings = {}
        facts = variables.get("ansible_facts") or {}
        for name in filter(_CONNECTION_VARIABLE.fullmatch, variables):
            if name.removeprefix("ansible_") in facts:  # such as ansible_user_id, whose use Ansible deprecates
                continue
            value = scope.read(name)
            if value is not None:
                settings[name] = str(value)
        return settings


def _require_plugins(settings: Mapping[str, str]) -> None:
    for name, loader in (("ansible_connection", connection_loader), ("ansible_become_method", become_loader)):
        if name in settings and not loader.has_plugin(settings[name]):
            raise OptionError(f"{name}: the plugin {settings[name]} is not installed; install its collection")
