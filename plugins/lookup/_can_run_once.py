# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether Ansible need not start a task of the loop of errands for any further host."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _can_run_once
short_description: "Private: Return whether no other host has work in a task of the loop of errands"
version_added: 2.0.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - Ansible's main process evaluates the keyword C(run_once) for one host after the other, and starts the task for no
    further host once it is true. This lookup therefore reads the files of few hosts.
options:
  _terms:
    description: The name of a routine.
    required: true
  task:
    description: The task that asks the CAs, or the one that includes the next step.
    type: str
    choices: [ask, continue]
    required: true
"""

EXAMPLES = r"""
- name: Show whether one host is enough
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._can_run_once', 'rotate', task='ask') }}"
"""

RETURN = r"""
_raw:
  description: The answer. It is false under a strategy without lockstep.
  type: list
  elements: bool
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import StateError
from ..plugin_utils._roles.errands import running


class LookupModule(LookupBase):
    """The lookup plugin ``_can_run_once``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host and the routine in ``terms``."""
        try:
            return [running.can_run_once(str(terms[0]), kwargs["task"], variables or {})]
        except StateError:  # an error here would end the whole run; the task's own lookup reports it for each host
            return [False]
